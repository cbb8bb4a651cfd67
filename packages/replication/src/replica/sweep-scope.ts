/**
 * Decides which local rows a replica may remove ("sweep") because a snapshot of a peer's rows lacks them. A replica
 * needs this after it has been away for so long that the peer has purged its records of deletions.
 *
 * Each writer (origin) numbers its transactions (versions). Suppose that version 5 inserted a row which the snapshot
 * lacks. If the peer had version 5, then the peer once had the row, so the row must have been deleted. If the peer
 * never had version 5, the row has just not reached the peer, and must stay.
 *
 * `Heads` is a map from each writer to one version number.
 */
import { type Heads, type OriginId, Ranges } from "@patina/base";
import type { MergeProgress } from "./merge-progress.js";

/**
 * Returns the versions whose rows count as deleted if the snapshot lacks them. A version must meet three conditions:
 *
 * - The snapshot covers the version.
 * - The peer held the version in full when it purged.
 * - The version is not above `forkedAt`. If a writer's disk was cloned at version 7 and both copies kept writing, there
 *   are two different versions 8. The peer may hold the other version 8, and never have had this replica's rows.
 */
export function sweepableVersions(
  { coveredVersions: versionsInSnapshot }: MergeProgress,
  heldByPeerAtPurge: Heads,
  forkedAt: Heads,
): Map<OriginId, Ranges> {
  const sweepable = new Map<OriginId, Ranges>();
  for (const [origin, versions] of versionsInSnapshot) {
    const lastSweepable = Math.min(heldByPeerAtPurge.get(origin) ?? 0, forkedAt.get(origin) ?? Infinity);
    sweepable.set(origin, versions.intersect(Ranges.of(1, lastSweepable)));
  }
  return sweepable;
}
