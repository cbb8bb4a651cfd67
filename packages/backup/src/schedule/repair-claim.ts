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
  const baseTakenAtMs = partsOfId(base ?? "")?.takenAtMs ?? 0;
  const isBaseVerified = verified?.manifest === base;
  // How long an existing claim blocks this one.
  const ttlMs = (claimedAtMs: number): number => {
    const hasProducedBase = baseTakenAtMs >= claimedAtMs;
    return hasProducedBase && !isBaseVerified ? UNVERIFIED_CLAIM_TTL_MS : CLAIM_TTL_MS;
  };
  // The claim's period is the time of the last successful test restore, so each success permits one more replacement.
  const claim = { work: "repair", period: verified?.atMs ?? 0, generation: cluster.generation, by, ttlMs } as const;
  return claimPeriod(objects, cluster.name, claim);
}
