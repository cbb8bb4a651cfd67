/**
 * Performs a test restore, which flags and metrics call a drill. It restores a checkpoint into a temporary directory
 * with the code of a real restore, and compares a sample of the rows with the live database. This is the only way to
 * know that a checkpoint can be restored, and how long that takes. A success is recorded in the object store, in a
 * record called a proof.
 */
import { AppError, messageOf, must } from "@patina/base";
import {
  chainBytes,
  damagedCheckpoint,
  markDamaged,
  markUnrestorable,
  type Manifest,
  type ObjectStore,
  type Proof,
  readChain,
  recordProof,
  verifyCheckpoint,
  isDamage,
} from "@patina/checkpoint";
import { compareSample } from "@patina/database";
import { withTemporaryRestore } from "../restoring/restore-chains.ts";

export interface Drill {
  readonly objects: ObjectStore;
  readonly cluster: string;
  /** The checkpoint to test: an id, `latest`, or a time. */
  readonly which: string;
  /** The temporary copy goes beside this directory, so its file system needs room. */
  readonly nodeDir: string;
  readonly nodeId: string;
  /** The live database. */
  readonly livePath: string;
  readonly monotonicMs: () => number;
}

/** Rows per table that are compared with the live database. */
const SAMPLE_PER_TABLE = 200;

/**
 * Returns the proof that it stored. Throws `disk-full` before downloading anything if space is short, and
 * `checkpoint-damaged` if the restored data is wrong. In that case it marks every damaged object, so that quick checks
 * report the damage too.
 */
export async function drill(options: Drill): Promise<Proof> {
  try {
    return await perform(options);
  } catch (thrown) {
    if (isDamage(thrown)) await recordDamage(options, thrown);
    throw thrown;
  }
}

/**
 * Marks the damaged objects, or the whole checkpoint if its objects are intact. If marking fails, the error still
 * includes the original damage.
 */
async function recordDamage({ objects, cluster, which }: Drill, damage: AppError): Promise<void> {
  try {
    const { findings, spared } = await verifyCheckpoint(objects, cluster, which, { data: true });
    // `spared` lists the damaged objects that have an intact copy.
    await markDamaged(objects, cluster, [...findings, ...spared]);
    const checkpoint = damagedCheckpoint(damage);
    // If neither the verification nor the error names a damaged object, intact objects have restored the wrong rows.
    if (findings.length === 0 && checkpoint !== undefined && damage.details["object"] === undefined)
      await markUnrestorable(objects, cluster, checkpoint);
  } catch (thrown) {
    throw new AppError(
      damage.code,
      `${damage.message}; the checkpoint could not be marked as damaged: ${messageOf(thrown)}`,
      {
        ...(damage.hint === undefined ? {} : { hint: damage.hint }),
        details: damage.details,
        cause: thrown,
      },
    );
  }
}

async function perform(options: Drill): Promise<Proof> {
  const { objects, cluster, nodeDir, nodeId, livePath, monotonicMs } = options;
  const beganMs = monotonicMs();
  // The chain is a full checkpoint (the base), followed by the deltas that lead to the chosen checkpoint.
  const chain = await readChain(objects, cluster, options.which);
  const { tookMs, sampled } = await withTemporaryRestore(
    { objects, chain, prefix: `${nodeDir}.drill-`, isInWorker: true, isTest: true },
    (database) => ({ tookMs: Math.round(monotonicMs() - beganMs), sampled: compare(database, livePath, chain) }),
  );
  const proof = { ...factsOf(chain), cluster, by: nodeId, tookMs, sampled, atMs: Math.floor(await objects.now()) };
  await recordProof(objects, proof);
  return proof;
}

function factsOf(chain: readonly Manifest[]): Pick<Proof, "fmt" | "base" | "checkpoint" | "bytes" | "rows"> {
  const base = must(chain[0], "a base");
  const newest = must(chain.at(-1), "a checkpoint");
  const bytes = chainBytes(chain);
  const counts = Object.values(newest.tables).map(({ rows: count }) => count);
  // The total is null for a delta, whose manifest has no row counts.
  const rows = counts.reduce((sum, count) => (sum === null || count === null ? null : sum + count), 0);
  return { fmt: 1, base: base.id, checkpoint: newest.id, bytes, rows };
}

/** Compares a sample of rows in two database files. Returns the number of compared rows, or throws if any differ. */
function compare(restoredPath: string, livePath: string, chain: readonly Manifest[]): number {
  const { compared, differing } = compareSample(restoredPath, livePath, SAMPLE_PER_TABLE);
  if (differing.length === 0) return compared;
  const id = must(chain.at(-1), "a checkpoint").id;
  throw new AppError(
    "checkpoint-damaged",
    `${id} and this agent have different rows for the same version in ${differing.join(", ")}`,
    {
      hint: "Run `patina verify --scrub` on the cluster: the checkpoint or this agent's database was changed.",
    },
  );
}
