/**
 * Avoids false alarms about lost writes. A partitioned host takes its own series of checkpoints, called a branch. The
 * host announces each checkpoint with a transaction that changes none of the clients' rows. The branch therefore has
 * transactions that this agent lacks, even if no client wrote to the host. This file detects such an "idle" branch,
 * whose loss needs no restore.
 */
import { Ranges } from "@patina/base";
import { hasAllWritesOf, type Manifest, type ObjectStore, readNewestManifests } from "@patina/checkpoint";

/**
 * A set of transactions. Each writer numbers its transactions, and `holdings` maps the writer's id to ranges of those
 * numbers. `hasAllWritesOf(a, b)` means that `a` has every transaction of `b`.
 */
type TransactionSet = Pick<Manifest, "holdings">;

/**
 * The most steps of one search. Each step goes back by up to 64 checkpoints (ten minutes in a busy region) or an hour.
 * If a branch reaches back further than all steps together, it is assumed to have changed rows.
 */
const STEPS_MAX = 36;

/**
 * Whether the branch whose last checkpoint is `tip` has changed no row since it diverged from this agent. `idleIds` has
 * the checkpoints that were already found to be idle.
 *
 * Suppose that checkpoint A was taken before the partition, and the partitioned host then took B and C. The search goes
 * back from C, and stops at A, because this agent has all of A's transactions. The branch is idle if A, B and C have
 * the same rows. If B is in `idleIds`, the search already stops at B.
 */
export async function isIdleBranch(
  objects: ObjectStore,
  tip: Manifest,
  localTransactions: TransactionSet,
  idleIds: ReadonlySet<string>,
): Promise<boolean> {
  const cluster = { name: tip.cluster, generation: tip.generation };
  const sharedTransactions = intersection(tip, localTransactions);
  const visitedIds = new Set([tip.id]);
  let untilMs = tip.takenAtMs;
  for (let step = 0; step < STEPS_MAX; step++) {
    // Read the checkpoints that were the newest at `untilMs`, which moves further back with each step.
    const manifests = await readNewestManifests(objects, { cluster, sinceMs: 0, nowMs: untilMs, known: visitedIds });
    const earlier = manifests.filter(({ id }) => !visitedIds.has(id));
    if (earlier.length === 0) return false;
    for (const manifest of earlier) {
      visitedIds.add(manifest.id);
      untilMs = Math.min(untilMs, manifest.takenAtMs);
      const isAncestorOfTip = hasAllWritesOf(tip, manifest);
      if (!isAncestorOfTip) continue;
      const hasSameRows = manifest.digest === tip.digest;
      if (!hasSameRows) return false;
      const endsSearch = idleIds.has(manifest.id) || hasAllWritesOf(localTransactions, manifest);
      if (!endsSearch) continue;
      // Equal rows can still hide a change. Suppose that both sides received a new row after A, but before the
      // partition, and the partitioned host deleted the row before B. A, B and C then have the same rows, but this
      // agent lacks the deletion. That cannot have happened if A contains every transaction that both sides have.
      const hasEverySharedTransaction = hasAllWritesOf(manifest, sharedTransactions);
      return hasEverySharedTransaction;
    }
  }
  return false;
}

/** Returns the transactions that both sides have. */
function intersection(one: TransactionSet, other: TransactionSet): TransactionSet {
  const shared = Object.entries(one.holdings).map(([writerId, text]) => {
    const transactions = Ranges.parse(text);
    const unshared = transactions.subtract(Ranges.parse(other.holdings[writerId] ?? ""));
    return [writerId, transactions.subtract(unshared).toString()] as const;
  });
  return { holdings: Object.fromEntries(shared) };
}
