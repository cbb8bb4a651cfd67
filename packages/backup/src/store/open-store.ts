/** Opens a store of checkpoints. Every command, agent and worker process does so here, so all refuse a store that its fleet has left. */
import {
  type CheckpointStore,
  type KeyRing,
  markOf,
  movedError,
  openCheckpointStore,
  openObjectStore,
} from "@patina/checkpoint";
import { newBytes, systemNow } from "@patina/system";

/** How long requests wait for a store that is down. */
export const S3_LIMITS = {
  /** Bases and restores have much to lose. */
  long: {},
  /** Callers of the API want an answer, and the next delta is seconds away. */
  short: { outageMs: 0 },
  /** The state of a fleet is wanted at once. */
  none: { connectMs: 2000, idleMs: 3000, attemptMs: 10_000, attempts: 1, outageMs: 0 },
} as const;

export type Patience = keyof typeof S3_LIMITS;

/** A store with its key, which is in a file or was read already. */
interface KeyedStore {
  readonly store: string;
  readonly keyFile?: string | undefined;
  readonly ring?: KeyRing | undefined;
}

interface Opening {
  readonly patience?: Patience;
  /** Only a move and `--source` need a store that is marked as moved. */
  readonly mayBeFormer?: boolean;
  /** An agent serves with a key file that cannot be read: each request fails until it is corrected. */
  readonly readsKeyLater?: boolean;
  /** Agents go on with a store that has stopped respecting If-None-Match, and report it. Commands refuse to write there. */
  readonly isForAgent?: boolean;
  /** A write has found that the record of the store's key is gone or changed. */
  readonly onKeyChanged?: () => void;
}

/** Makes no request. */
export async function openStore(
  { store, keyFile, ring }: KeyedStore,
  { patience = "long", mayBeFormer = false, ...rest }: Opening = {},
): Promise<CheckpointStore> {
  const [wallMs, s3Limits] = [(): number => systemNow().wallMs, S3_LIMITS[patience]];
  return openCheckpointStore(store, {
    ...rest,
    keyFile,
    ring,
    isFenced: !mayBeFormer,
    s3Limits,
    wallMs,
    entropy: newBytes,
  });
}

/** For a store that the operator names to be read. It may be one that its fleet has left, and `say` then gets a warning. */
export async function openSource(source: KeyedStore, say: (message: string) => void): Promise<CheckpointStore> {
  const records = openObjectStore(source.store);
  const mark = await markOf(records);
  if (mark !== undefined) say(`${movedError(records, mark).message}.`);
  return openStore(source, { mayBeFormer: true });
}
