/**
 * Avoids false alarms about lost writes. A partitioned host takes its own series of checkpoints, called a branch, and
 * announces each of them with a write to its database. The branch therefore has transactions that this agent lacks,
 * even if no client wrote anything there. This file detects such an idle branch, whose loss needs no restore.
 */
import { Ranges } from "@patina/base";
import { includes, type Manifest, type ObjectStore, readNewestManifests } from "@patina/checkpoint";

type WithHoldings = Pick<Manifest, "holdings">;

/**
 * Each step goes back by up to 64 checkpoints (ten minutes in a busy region) or an hour. A longer branch is assumed to
 * have changed rows.
 */
const STEPS_MAX = 36;

/**
 * Whether the branch that ends in `tip` has changed no row since it diverged from this agent's versions. `idleIds` has
 * the checkpoints that were already found to be idle.
 *
 * The search goes back from the tip to a checkpoint that has the same rows, and all versions that both sides share. The
 * same rows alone are not enough, because the branch may have deleted a row that was created after that checkpoint.
 */
export async function isIdleBranch(
  objects: ObjectStore,
  tip: Manifest,
  ownVersions: WithHoldings,
  idleIds: ReadonlySet<string>,
): Promise<boolean> {
  const cluster = { name: tip.cluster, generation: tip.generation };
  const shared = sharedBy(tip, ownVersions);
  const visitedIds = new Set([tip.id]);
  let untilMs = tip.takenAtMs;
  for (let step = 0; step < STEPS_MAX; step++) {
    const manifests = await readNewestManifests(objects, { cluster, sinceMs: 0, nowMs: untilMs, known: visitedIds });
    const earlier = manifests.filter(({ id }) => !visitedIds.has(id));
    if (earlier.length === 0) return false;
    for (const manifest of earlier) {
      visitedIds.add(manifest.id);
      untilMs = Math.min(untilMs, manifest.takenAtMs);
      if (!includes(tip, manifest)) continue; // This checkpoint belongs to another branch.
      if (manifest.digest !== tip.digest) return false;
      // Stop at a checkpoint that is known to be idle, or whose writes this agent has. `includes(a, b)` means that `a`
      // has every version of `b`.
      if (idleIds.has(manifest.id) || includes(ownVersions, manifest)) return includes(manifest, shared);
    }
  }
  return false;
}

/** Returns the versions that both sides have. */
function sharedBy(one: WithHoldings, other: WithHoldings): WithHoldings {
  const shared = Object.entries(one.holdings).map(([origin, text]) => {
    const versions = Ranges.parse(text);
    const unshared = versions.subtract(Ranges.parse(other.holdings[origin] ?? ""));
    return [origin, versions.subtract(unshared).toString()] as const;
  });
  return { holdings: Object.fromEntries(shared) };
}
