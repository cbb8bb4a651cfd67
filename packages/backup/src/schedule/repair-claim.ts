/**
 * Lets only one member replace a damaged base (full checkpoint), although several may find the damage. Each tries to
 * create the same record in the object store, called a claim. The winner takes the new base.
 */
import { claimPeriod, partsOfId } from "@patina/checkpoint";
import type { AnnouncedCheckpoints } from "./announced.js";
import type { UpkeepOptions } from "./upkeep-options.js";

/** If the member that claimed a repair has not taken a new base within this time, another member may do so. */
const CLAIM_TTL_MS = 10 * 60_000;

/**
 * If a replacement base fails its test too, the next one waits this long. Otherwise agents would fill a store that
 * damages everything with bases.
 */
const UNVERIFIED_CLAIM_TTL_MS = 6 * 3_600_000;

/** Returns whether this member has won. `base` is the newest base, and `verified` the last successful test restore. */
export async function claimRepair(
  { objects, cluster, self: by }: UpkeepOptions,
  { base, verified }: AnnouncedCheckpoints,
): Promise<boolean> {
  // Claims compete only if they have the same `period`, which is part of the record's key. Each successful test restore
  // changes that key, so that an old claim does not delay the repair of new damage.
  const period = verified?.atMs ?? 0;
  const newestBase = { takenAtMs: partsOfId(base ?? "")?.takenAtMs ?? 0, hasPassedTest: verified?.manifest === base };
  return claimPeriod(objects, cluster.name, {
    work: "repair",
    period,
    generation: cluster.generation,
    by,
    ttlMs: (claimedAtMs) => lifetimeOfExistingClaim(claimedAtMs, newestBase),
  });
}

/** If the store already has a claim, this member can win only once that claim is older than this. */
function lifetimeOfExistingClaim(
  claimedAtMs: number,
  newestBase: { readonly takenAtMs: number; readonly hasPassedTest: boolean },
): number {
  const wasReplacementTaken = newestBase.takenAtMs >= claimedAtMs;
  return wasReplacementTaken && !newestBase.hasPassedTest ? UNVERIFIED_CLAIM_TTL_MS : CLAIM_TTL_MS;
}
