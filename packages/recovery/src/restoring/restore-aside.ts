/**
 * Restores a checkpoint into a temporary directory, with the code of a real restore. Only this proves that the checkpoint can be
 * restored: each delta is applied, and every digest is compared.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import {
  type Damaged,
  DATABASE_FILE,
  type Manifest,
  type ObjectStore,
  restoreDataDir,
  unpackInCallingThread,
  ChainSearch,
  damagedCheckpoint,
  type Finding,
  isDamage,
  verifyCheckpoint,
  type VerifyReport,
} from "@patina/checkpoint";
import { adoptChain } from "./adopt-chain.js";
import { removeGently } from "../remove-gently.js";

export interface RestoreAside {
  readonly objects: ObjectStore;
  /** The base, and the deltas after it, in order. */
  readonly chain: readonly Manifest[];
  /** The temporary directory's name begins with this path, so its file system needs room for a copy. */
  readonly prefix: string;
  /** Decompresses in the calling thread instead of Node's thread pool. */
  readonly isInWorker?: boolean;
}

/** Returns what `use` makes of the restored database. Throws `disk-full` before it fetches anything, and `checkpoint-damaged`. */
export async function restoreAside<T>(restore: RestoreAside, use: (database: string) => T): Promise<T> {
  const { objects, chain, prefix, isInWorker = false } = restore;
  const aside = await mkdtemp(prefix);
  const restored = join(aside, "node");
  try {
    await restoreDataDir({
      objects,
      chain,
      dataDir: restored,
      replace: false,
      quarantineName: "old",
      prepare: async (image, deltas) => adoptChain(image, chain, deltas, undefined),
      ...(isInWorker ? { unpack: unpackInCallingThread } : {}),
    });
    return use(join(restored, DATABASE_FILE));
  } finally {
    await removeGently(join(restored, DATABASE_FILE));
    await rm(aside, { recursive: true, force: true });
  }
}

export interface Restorable {
  readonly chain: readonly Manifest[];
  /** Newer checkpoints that cannot be restored. */
  readonly damaged: readonly Damaged[];
}

/**
 * The newest checkpoint that a test restore accepts, at or before `which`: `latest` or a time. If `which` is an id, only that
 * checkpoint is tried. Throws `checkpoint-damaged` if none can be restored.
 */
export async function newestRestorable(
  { cluster, which, ...restore }: Omit<RestoreAside, "chain"> & { readonly cluster: string; readonly which: string },
  onDamaged?: (damaged: Damaged) => void,
): Promise<Restorable> {
  const search = await ChainSearch.from(restore.objects, cluster, which, onDamaged);
  for (let chain = await search.next(); chain !== undefined; chain = await search.next()) {
    try {
      await restoreAside({ ...restore, chain }, () => undefined);
      return { chain, damaged: search.damaged };
    } catch (thrown) {
      search.reject(chain.at(-1)?.id ?? which, thrown);
    }
  }
  throw search.exhausted;
}

/** Reads every byte of a checkpoint, and then lets `restore` try it, since intact bytes can still lack or contradict rows. */
export async function verifyByRestore(
  objects: ObjectStore,
  cluster: string,
  which: string,
  restore: (chain: readonly Manifest[]) => Promise<unknown>,
): Promise<VerifyReport> {
  const report = await verifyCheckpoint(objects, cluster, which, { data: true });
  const { chain, findings } = report;
  if (chain === undefined || findings.length > 0) return report;
  try {
    await restore(chain);
    return report;
  } catch (thrown) {
    return { ...report, findings: [restoreFinding(thrown, chain)] };
  }
}

/** The finding of a failed test restore. Rethrows errors that are not about damage. */
function restoreFinding(thrown: unknown, chain: readonly Manifest[]): Finding {
  if (!isDamage(thrown)) throw thrown;
  const object = damagedCheckpoint(thrown) ?? chain.at(-1)?.id ?? "";
  return { object, problem: "damaged", expected: "a checkpoint that can be restored", got: thrown.message };
}
