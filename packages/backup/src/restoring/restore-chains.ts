/**
 * Turns chains of checkpoints into a verified database, without touching any agent's data. Starting agents, test
 * restores and the operator's commands all use this code, so a passing test restore shows that a real one would work.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { type Hlc, hlcFromMs } from "@patina/base";
import {
  attributeDamageTo,
  authoritiesOf,
  type Branches,
  ChainSearch,
  type Damaged,
  damagedCheckpoint,
  DATABASE_FILE,
  type FetchedDelta,
  type Finding,
  type GenerationRecord,
  isDamage,
  type Manifest,
  type ObjectStore,
  type OnProgress,
  restoreDataDir,
  unpackInCallingThread,
  verifyCheckpoint,
  type VerifyReport,
} from "@patina/checkpoint";
import { adoptImage, copyTokens, mergeImages, mergeOrigins } from "@patina/database";
import { newNodeId } from "@patina/system";
import { removeGently } from "../remove-gently.ts";
import { type RevokedHost, tipOf, TrustedChainSearch } from "./trust.ts";

/** The releases whose deltas can have the digest of a table that equal keys have damaged. */
const DAMAGED_BY_EQUAL_KEYS = /^0\.[0-7]\./;

/**
 * Applies the deltas to the base in `imagePath`, and checks the digest at each step. The database joins
 * `newGeneration` if that is given, and otherwise keeps the backup's generation.
 *
 * A `scrubbed` base had every row hashed when it was taken, so only a test restore (`isTest`) does that again.
 *
 * Throws `checkpoint-damaged`, naming the damaged checkpoint of the chain.
 */
export function applyAndVerifyChain(
  imagePath: string,
  chain: readonly Manifest[],
  deltas: readonly FetchedDelta[],
  newGeneration: Pick<GenerationRecord, "generation" | "floor"> | undefined,
  isTest = false,
): void {
  const [base] = chain;
  if (base === undefined) return;
  try {
    adoptImage(imagePath, {
      cluster: base.cluster,
      digest: base.digest,
      isScrubbed: base.scrubbed === true && !isTest,
      deltas: deltas.map(({ path, manifest: { digest, schema, app, tables } }) => ({
        path,
        digest,
        schemaSql: schema.sql,
        earlierTables: DAMAGED_BY_EQUAL_KEYS.test(app) ? tables : undefined,
      })),
      generation: newGeneration?.generation ?? base.generation,
      ...(newGeneration === undefined ? {} : { floor: BigInt(newGeneration.floor) }),
    });
  } catch (thrown) {
    // A damage error's `part` is a position in the chain: 0 for the base, 1 for the first delta, and so on.
    const part = isDamage(thrown) ? Number(thrown.details["part"] ?? 0) : 0;
    throw attributeDamageTo(chain[part]?.id ?? base.id, thrown);
  }
}

/**
 * Returns the timestamp above which a new generation's writes must lie: the checkpoint's latest timestamp, or the
 * present if that is later.
 */
export function timestampFloorOf({ hlc }: Manifest, nowMs: number): Hlc {
  const now = hlcFromMs(nowMs);
  return now > BigInt(hlc) ? now : BigInt(hlc);
}

export interface TemporaryRestoreOptions {
  readonly objects: ObjectStore;
  readonly chain: readonly Manifest[];
  /** The temporary directory's name begins with this path, so its file system needs room for a copy. */
  readonly prefix: string;
  /** Set if the caller is a worker thread. The data is then decompressed there, instead of in Node's thread pool. */
  readonly isInWorker?: boolean;
  /** Set for a test restore, which hashes every row, even if that was already done when the checkpoint was taken. */
  readonly isTest?: boolean;
  readonly onProgress?: OnProgress | undefined;
}

/**
 * Calls `use` with the path of the restored database, returns its result, and deletes the copy. Throws `disk-full`
 * (before downloading anything) or `checkpoint-damaged`.
 */
export async function withTemporaryRestore<T>(
  restore: TemporaryRestoreOptions,
  use: (database: string) => T | Promise<T>,
): Promise<T> {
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
      quarantineName: "old", // Unused, because nothing is replaced.
      prepare: async (image, deltas) => applyAndVerifyChain(image, chain, deltas, undefined, restore.isTest),
      ...(isInWorker ? { unpack: unpackInCallingThread } : {}),
    });
    return await use(join(restoredDir, DATABASE_FILE));
  } finally {
    await removeGently(join(restoredDir, DATABASE_FILE));
    await rm(tempDir, { recursive: true, force: true });
  }
}

/**
 * Merges the trusted branches into `databasePath`, which must already hold the first branch. Throws the errors of
 * `withTemporaryRestore` and `guard.assertStillTrusted`.
 */
export async function mergeBranches(
  databasePath: string,
  branches: Branches,
  restore: Omit<TemporaryRestoreOptions, "chain">,
  guard: TrustedChainSearch | undefined,
): Promise<void> {
  guard?.readRevocationsFrom(databasePath);
  for (const chain of branches.slice(1)) {
    await withTemporaryRestore({ ...restore, chain }, (branchPath) => {
      guard?.readRevocationsFrom(branchPath);
      mergeImages(databasePath, branchPath);
    });
  }
  guard?.assertStillTrusted(branches);
}

/**
 * Rescues trusted hosts' writes from the refused branches. For example, iad-1 is revoked, but its branch has the only
 * copy of iad-2's last writes. Throws like `withTemporaryRestore`.
 */
export async function rescueTrustedWrites(
  databasePath: string,
  guard: TrustedChainSearch,
  restore: Omit<TemporaryRestoreOptions, "chain">,
): Promise<void> {
  // If other members are running, gossip will deliver iad-2's writes. Gossip is the better source, because in the
  // refused branch, iad-1 may have overwritten parts of iad-2's transactions.
  if (guard.hasMembers) return;
  for (const chain of guard.refused) {
    const newWriter = { node: newNodeId(), wallMs: Math.floor(await restore.objects.now()) };
    await withTemporaryRestore({ ...restore, chain }, (branchPath) => {
      const isTrustedWriter = guard.trustedWritersIn(tipOf(chain));
      mergeOrigins(databasePath, branchPath, isTrustedWriter);
      // The merge has skipped any revocation that iad-1 wrote, but a revocation must never be lost.
      copyTokens(databasePath, branchPath, guard.revocations, newWriter);
    });
  }
}

export interface RestoreState extends Omit<TemporaryRestoreOptions, "chain"> {
  readonly cluster: string;
  /** What to restore: `latest` for everything, a time for everything up to then, or the id of one checkpoint. */
  readonly which: string;
  /** Called, before `use`, for each damaged checkpoint whose writes are lost. */
  readonly onDamaged?: (damaged: Damaged) => void;
  /** Revocations that the checkpoints may lack. */
  readonly revoked?: readonly RevokedHost[];
  /** Checkpoints with timestamps after this time are refused. */
  readonly stampsUntilMs?: number;
  readonly say?: (message: string) => void;
}

export interface RestoredState {
  /** A temporary file, which the caller may change. */
  readonly database: string;
  readonly branches: Branches;
  /** The checkpoints that could not be restored, and whose writes are therefore missing from `database`. */
  readonly damaged: readonly Damaged[];
  /** The id of the last checkpoint of each branch that was refused as untrusted. */
  readonly refused: readonly string[];
}

/**
 * Calls `use` with the most complete state that can be restored, and returns the result of `use`. Throws
 * `checkpoint-damaged` if nothing can be restored.
 */
export async function withRestoredState<T>(
  restore: RestoreState,
  use: (state: RestoredState) => T | Promise<T>,
): Promise<T> {
  const search = await ChainSearch.from(restore.objects, restore.cluster, restore.which);
  const trustedSearch = await refusingUntrusted(search, restore);
  for (let branches = await trustedSearch.next(); branches !== undefined; branches = await trustedSearch.next()) {
    // The flag lets the `catch` block tell a failed restore from a failure in a later step, such as `use`.
    const attempt = { isRestored: false };
    try {
      return await withTemporaryRestore({ ...restore, chain: branches[0] }, async (database) => {
        await mergeBranches(database, branches, restore, trustedSearch);
        await rescueTrustedWrites(database, trustedSearch, restore);
        attempt.isRestored = true;
        const damaged = await search.lossesOf(branches);
        for (const each of damaged) restore.onDamaged?.(each);
        return use({ database, branches, damaged, refused: trustedSearch.refusedIds });
      });
    } catch (thrown) {
      if (attempt.isRestored) throw thrown;
      trustedSearch.ruleOutOrRethrow(branches, thrown);
    }
  }
  for (const each of search.damaged) restore.onDamaged?.(each);
  throw search.nothingRestorableError;
}

async function refusingUntrusted(search: ChainSearch, restore: RestoreState): Promise<TrustedChainSearch> {
  const { objects, cluster, revoked = [], stampsUntilMs = Infinity, say = () => undefined } = restore;
  const { ended: caReplacementTimes } = await authoritiesOf(objects, cluster);
  // The search refuses timestamps after `nowMs`, so passing `stampsUntilMs` as the present enforces that limit.
  const clock = { nowMs: stampsUntilMs, behindMs: 0 };
  return new TrustedChainSearch(search, { cluster, revoked, ended: caReplacementTimes, clock, say });
}

/**
 * The thorough form of `patina checkpoint verify`. It reads every byte of a checkpoint, and then runs the test
 * `restore`, because intact files can still have missing or wrong rows.
 */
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
