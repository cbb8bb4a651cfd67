/**
 * Restores checkpoints into a temporary directory, without touching any agent's data. It uses the code of a real
 * restore, which applies each delta and compares every digest. Test restores use it to prove that a checkpoint works,
 * and operator commands use it to read an earlier state. If checkpoints have diverged into several branches, as during
 * a network partition, this file also merges them.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { copyTokens, mergeImages, mergeOrigins } from "@patina/database";
import { newNodeId } from "@patina/system";
import {
  authoritiesOf,
  type Branches,
  type OnProgress,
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
import type { RevokedHost } from "./admission.js";
import { GuardedSearch, tipOf } from "./guarded-search.js";
import { removeGently } from "../remove-gently.js";

export interface RestoreAside {
  readonly objects: ObjectStore;
  /** The base, and the deltas after it, in order. */
  readonly chain: readonly Manifest[];
  /** The temporary directory's name begins with this path, so its file system needs room for a copy. */
  readonly prefix: string;
  /** Decompresses in the calling thread instead of Node's thread pool. */
  readonly isInWorker?: boolean;
  /** Hashes every row, even if that was already done when the checkpoint was taken. */
  readonly isTest?: boolean;
  readonly onProgress?: OnProgress | undefined;
}

/**
 * Calls `use` with the path of the restored database, returns its result, and deletes the copy. Throws `disk-full`
 * (before downloading anything) or `checkpoint-damaged`.
 */
export async function restoreAside<T>(restore: RestoreAside, use: (database: string) => T | Promise<T>): Promise<T> {
  const { objects, chain, prefix, isInWorker = false, onProgress = () => undefined } = restore;
  const tempDir = await mkdtemp(prefix);
  const restoredDir = join(tempDir, "node");
  try {
    await restoreDataDir({
      objects,
      chain,
      dataDir: restoredDir,
      replace: false,
      onProgress: (progress) => {
        // Hide these phases. Here they only rename a temporary directory, but they would suggest that an agent's data
        // is being replaced.
        if (progress.phase !== "quarantine" && progress.phase !== "publish") onProgress(progress);
      },
      quarantineName: "old",
      prepare: async (image, deltas) => adoptChain(image, chain, deltas, undefined, restore.isTest),
      ...(isInWorker ? { unpack: unpackInCallingThread } : {}),
    });
    return await use(join(restoredDir, DATABASE_FILE));
  } finally {
    await removeGently(join(restoredDir, DATABASE_FILE));
    await rm(tempDir, { recursive: true, force: true });
  }
}

/**
 * Merges the other branches into `database`, which was restored from the first. Throws like `restoreAside` and
 * `guard.confirm`.
 */
export async function mergeBranches(
  database: string,
  branches: Branches,
  restore: Omit<RestoreAside, "chain">,
  guard: GuardedSearch | undefined,
): Promise<void> {
  guard?.learn(database);
  for (const chain of branches.slice(1)) {
    await restoreAside({ ...restore, chain }, (other) => {
      guard?.learn(other);
      mergeImages(database, other);
    });
  }
  guard?.confirm(branches);
}

/**
 * Merges the acceptable parts of rejected branches. Such a branch may have the only copy of other members' writes, and
 * of its own host's revocation. Throws like `restoreAside`.
 */
export async function mergeRelayed(
  database: string,
  guard: GuardedSearch,
  restore: Omit<RestoreAside, "chain">,
): Promise<void> {
  // Running members are a better source, because the rejected host may have overwritten parts of their transactions.
  if (guard.hasMembers) return;
  for (const chain of guard.refused) {
    const editor = { node: newNodeId(), wallMs: Math.floor(await restore.objects.now()) };
    await restoreAside({ ...restore, chain }, (other) => {
      mergeOrigins(database, other, guard.admitsFrom(tipOf(chain)));
      // Host revocations are rows of the token table.
      copyTokens(database, other, guard.revocations, editor);
    });
  }
}

export interface RestoreState extends Omit<RestoreAside, "chain"> {
  readonly cluster: string;
  /** `latest` or a time, for everything that the store has up to then. An id selects only that checkpoint. */
  readonly which: string;
  /** Called, before `use`, for each damaged checkpoint whose writes are lost. */
  readonly onDamaged?: (damaged: Damaged) => void;
  /** Revocations that the checkpoints may lack. */
  readonly revoked?: readonly RevokedHost[];
  /** Checkpoints with timestamps after this time are rejected. */
  readonly stampsUntilMs?: number;
  readonly say?: (message: string) => void;
}

export interface RestoredState {
  /** A temporary file, which the caller may change. */
  readonly database: string;
  readonly branches: Branches;
  /** Checkpoints that were left out, because they cannot be restored, and whose writes are missing. */
  readonly damaged: readonly Damaged[];
  /** The last checkpoints of branches that were left out, because members would refuse their rows. */
  readonly refused: readonly string[];
}

/**
 * Calls `use` with the most complete state that can be restored, and returns its result. Throws `checkpoint-damaged` if
 * there is none.
 */
export async function withRestoredState<T>(
  restore: RestoreState,
  use: (state: RestoredState) => T | Promise<T>,
): Promise<T> {
  const search = await ChainSearch.from(restore.objects, restore.cluster, restore.which);
  const { objects, cluster, revoked = [], stampsUntilMs = Infinity, say = () => undefined } = restore;
  const { ended } = await authoritiesOf(objects, cluster);
  const guard = new GuardedSearch(search, {
    cluster,
    revoked,
    ended,
    clock: { nowMs: stampsUntilMs, behindMs: 0 },
    say,
  });
  for (let branches = await guard.next(); branches !== undefined; branches = await guard.next()) {
    const attempt = { isRestored: false };
    try {
      return await restoreAside({ ...restore, chain: branches[0] }, async (database) => {
        await mergeBranches(database, branches, restore, guard);
        await mergeRelayed(database, guard, restore);
        attempt.isRestored = true;
        const damaged = await search.lossesOf(branches);
        for (const each of damaged) restore.onDamaged?.(each);
        return use({
          database,
          branches,
          damaged,
          refused: guard.refused.map((chain) => tipOf(chain).id),
        });
      });
    } catch (thrown) {
      // An error after the restore, such as one from `use`, is no reason to try other checkpoints.
      if (attempt.isRestored) throw thrown;
      guard.reject(branches, thrown);
    }
  }
  for (const each of search.damaged) restore.onDamaged?.(each);
  // `exhausted` is the error that explains why no checkpoint could be restored.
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
