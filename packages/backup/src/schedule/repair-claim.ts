/**
 * Lets one member at a time replace a damaged base (full checkpoint), although several may find the damage. Each
 * member tries to create the same record, called a claim, in the object store. The winner takes the new base.
 */
import { claimPeriod, partsOfId } from "@patina/checkpoint";
import type { AnnouncedCheckpoints } from "./announced.ts";
import type { UpkeepOptions } from "./upkeep-options.ts";

/** How long a claim normally lasts. If the winner has taken no base by then, another member can claim the repair. */
const CLAIM_TTL_MS = 10 * 60_000;

/**
 * How long a claim lasts if the winner has taken a base, but the base has not passed a test restore. The store may be
 * damaging every upload. With the normal lifetime, the members would then upload a useless base every ten minutes.
 */
const UNVERIFIED_CLAIM_TTL_MS = 6 * 3_600_000;

/**
 * Tries to claim the repair, and returns whether this member has won. `base` is the id of the newest base. `verified`
 * describes the last successful test restore: its time (`atMs`), and the id of the tested checkpoint (`manifest`).
 */
export async function claimRepair(
  { objects, cluster, self: by }: UpkeepOptions,
  { base, verified }: AnnouncedCheckpoints,
): Promise<boolean> {
  // `claimPeriod` allows one claim for each period number. The number used here is the time of the last successful test
  // restore. A successful repair ends with such a test, and so changes the number. If new damage appears afterwards,
  // the members compete for a new claim, and need not wait for the old claim to expire.
  const periodNumber = verified?.atMs ?? 0;
  const newestBase = { takenAtMs: partsOfId(base ?? "")?.takenAtMs ?? 0, hasPassedTest: verified?.manifest === base };
  return claimPeriod(objects, cluster.name, {
    work: "repair",
    period: periodNumber,
    generation: cluster.generation,
    by,
    // If a claim for this period already exists, this member can win only after that claim has expired.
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
