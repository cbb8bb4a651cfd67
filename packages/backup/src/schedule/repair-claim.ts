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
 * If a replacement base has not passed a test restore, the next replacement waits this long. The store may be damaging
 * every upload, and agents must not fill it with useless bases.
 */
const UNVERIFIED_CLAIM_TTL_MS = 6 * 3_600_000;

/**
 * Returns whether this member has won. `base` is the newest base's id, which contains its date. `verified` has the time
 * of the last successful test restore, and the id that it tested (`manifest`).
 */
export async function claimRepair(
  { objects, cluster, self: by }: UpkeepOptions,
  { base, verified }: AnnouncedCheckpoints,
): Promise<boolean> {
  // Members compete for one claim per period. Here, each successful test restore starts a period, and its time serves
  // as the period's number. Damage that appears after a successful repair thus need not wait for the old claim.
  const periodNumber = verified?.atMs ?? 0;
  const newestBase = { takenAtMs: partsOfId(base ?? "")?.takenAtMs ?? 0, hasPassedTest: verified?.manifest === base };
  return claimPeriod(objects, cluster.name, {
    work: "repair",
    period: periodNumber,
    generation: cluster.generation,
    by,
    // If the claim already exists, this member can win only after it has expired.
    ttlMs: (claimedAtMs) => lifetimeOfExistingClaim(claimedAtMs, newestBase),
  });
}

function lifetimeOfExistingClaim(
  claimedAtMs: number,
  newestBase: { readonly takenAtMs: number; readonly hasPassedTest: boolean },
): number {
  const wasReplacementTaken = newestBase.takenAtMs >= claimedAtMs;
  return wasReplacementTaken && !newestBase.hasPassedTest ? UNVERIFIED_CLAIM_TTL_MS : CLAIM_TTL_MS;
}
