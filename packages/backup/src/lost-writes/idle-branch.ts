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
 * The search goes back through the tip's ancestors, which must all have the tip's rows. It stops at the first one that
 * is known to be idle, or whose versions (transactions) this agent has. `includes(a, b)` means that `a` has every
 * version of `b`.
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
      const hasSameRows = manifest.digest === tip.digest;
      if (!hasSameRows) return false;
      const endsSearch = idleIds.has(manifest.id) || includes(ownVersions, manifest);
      // The ancestor must have every version that both sides share. Otherwise, a later shared version may have inserted
      // a row that the branch then deleted, and the equal rows would hide that deletion.
      if (endsSearch) return includes(manifest, shared);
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
