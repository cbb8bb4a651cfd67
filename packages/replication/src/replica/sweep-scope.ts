/**
 * Lets a replica that was away for a long time work out which of its rows were deleted meanwhile. It downloads a
 * snapshot of a peer's rows (a merge), and may then remove (sweep) local rows that the snapshot lacks.
 *
 * Each writer (origin) numbers its transactions (versions). Suppose that version 5 inserted a row, version 9 deleted
 * it, and the peer has since purged its record of the deletion (the tombstone). The only evidence left is that the peer
 * had version 5, and yet lacks the row. If the peer never had version 5, the row is just new to it, and must stay.
 *
 * `Heads` is a map from each writer to one version number.
 */
import { type Heads, type OriginId, Ranges } from "@patina/base";
import type { MergeProgress } from "./merge-progress.js";

/**
 * The versions whose rows count as deleted if the snapshot lacks them. The snapshot must cover the version, and the
 * peer must have held it in full when it purged.
 *
 * Cloned disks add a third limit. If a writer's disk was copied at version 7 and both copies kept writing, `forkedAt`
 * has 7 for it. The peer's version 8 may then differ from ours, so the rows of versions above 7 are kept.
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
