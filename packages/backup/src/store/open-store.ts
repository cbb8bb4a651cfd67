/**
 * Opens a checkpoint store with this host's clock and suitable timeouts. All commands, agents and child processes open
 * their store through this file, so by default all of them reject a store that the fleet has moved away from.
 */
import {
  type CheckpointStore,
  type KeyRing,
  readMoveMarker,
  movedError,
  openCheckpointStore,
  openObjectStore,
} from "@patina/checkpoint";
import { newBytes, systemNow } from "@patina/system";
import type { StoreLocation } from "./store-setting.ts";

/** How long requests wait for a store that is down. */
export const S3_LIMITS = {
  /**
   * Waits out a short outage. Full checkpoints and restores use this, because a failure would waste a long transfer.
   */
  long: {},
  /**
   * Retries only a few times. This suits API requests, whose caller is waiting, and deltas, since the next one follows
   * in seconds.
   */
  short: { outageMs: 0 },
  /** Makes one quick attempt, for reports of a fleet's status. */
  none: { connectMs: 2000, idleMs: 3000, attemptMs: 10_000, attempts: 1, outageMs: 0 },
} as const;

export type Patience = keyof typeof S3_LIMITS;

/** A store's URL and its key, which is given either as a file or as that file's parsed content (`ring`). */
interface KeyedStore extends Omit<StoreLocation, "keyFile"> {
  readonly keyFile?: string | undefined;
  readonly ring?: KeyRing | undefined;
}

interface OpenOptions {
  readonly patience?: Patience;
  /** Accepts a store that the fleet has moved away from. The move itself needs this, and so does `openSource`. */
  readonly mayBeFormer?: boolean;
  /**
   * Opens the store even if the key file is unreadable, so that an agent can still serve. Store requests fail until the
   * file is fixed.
   */
  readonly readsKeyLater?: boolean;
  /**
   * Allows writes even if the store ignores If-None-Match, and so may overwrite objects. Agents set this so that
   * backups continue, and report the problem. Commands refuse to write to such a store.
   */
  readonly isForAgent?: boolean;
  /** Called when a write finds that the record of the store's key is missing or has changed. */
  readonly onKeyChanged?: () => void;
}

/** Sends no request, so an unreachable store fails only on first use. */
export async function openStore(
  { store, keyFile, ring, credentials, cluster }: KeyedStore,
  { patience = "long", mayBeFormer = false, ...rest }: OpenOptions = {},
): Promise<CheckpointStore> {
  const wallMs = (): number => systemNow().wallMs;
  const s3Limits = S3_LIMITS[patience];
  return openCheckpointStore(store, {
    ...rest,
    keyFile,
    ring,
    credentials,
    cluster,
    checksForMove: !mayBeFormer,
    s3Limits,
    wallMs,
    entropy: newBytes,
  });
}

/** Opens a store that the operator has named as a source of data. If it is marked as moved, `say` gets a warning. */
export async function openSource(source: KeyedStore, say: (message: string) => void): Promise<CheckpointStore> {
  const bareStore = openObjectStore(source.store, { credentials: source.credentials });
  const moveMarker = await readMoveMarker(bareStore, source.cluster);
  if (moveMarker !== undefined) say(`${movedError(bareStore, moveMarker).message}.`);
  return openStore(source, { mayBeFormer: true });
}
