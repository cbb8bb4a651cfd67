/**
 * Lets a replica that was away for a long time work out which of its rows were deleted meanwhile. It downloads a
 * snapshot of a peer's rows (a merge), and may then remove (sweep) local rows that the snapshot lacks.
 *
 * Each writer (origin) numbers its transactions (versions). Suppose that version 5 inserted a row, version 9 deleted
 * it, and the peer has since purged its record of the deletion (the tombstone). The only evidence left is that the peer
 * had version 5, and yet lacks the row. If the peer never had version 5, the row is just new to it, and must stay.
 *
 * `findMissedPurge` decides whether a sweep is needed, and `sweepableVersions` decides which rows it may remove.
 * `Heads` is a map from each writer to one version number.
 */
import { type Heads, type OriginId, type PurgeRecord, Ranges } from "@patina/base";
import type { DatabasePort } from "../ports.js";
import type { MergeProgress } from "./merge-progress.js";
import { isOutdated, type PurgeAnnouncement } from "./purge-announcements.js";

/** Returns the peer's record of purged tombstones, if this replica has missed one of those deletions. */
export function findMissedPurge(database: DatabasePort, progress: MergeProgress): PurgeRecord | undefined {
  const { senderPurge } = progress;
  if (senderPurge === undefined) return undefined;
  const lastInSnapshot = lastVersionsInSnapshot(progress);
  const purgedByPeer = lastPurgedVersions(senderPurge, lastInSnapshot);
  // If the peer has purged up to version 9, this replica must either hold versions 1-9, or have purged as far itself.
  const purgedHere = database.deletions.forgotten();
  const lacksPurgedVersion = isOutdated(database.held, purgedHere, purgedByPeer);
  if (!lacksPurgedVersion) return undefined;

  // The peer may not have announced these two details, in which case they are estimated.
  const newestPurgedTimestamp = senderPurge.horizon ?? database.highWater();
  const heldByPeerAtPurge = senderPurge.settled ?? lastInSnapshot;
  return { heads: purgedByPeer, horizon: newestPurgedTimestamp, settled: heldByPeerAtPurge };
}

/** A snapshot arrives in pieces, and covers a version only if the sender of every piece held that version. */
function lastVersionsInSnapshot({ coveredVersions }: MergeProgress): Heads {
  return new Map([...coveredVersions].map(([origin, ranges]) => [origin, highestVersion(ranges)]));
}

/** For each writer, the version up to which the peer has purged tombstones. */
function lastPurgedVersions({ heads, settled }: PurgeAnnouncement, lastInSnapshot: Heads): Heads {
  const isEarlierRelease = settled === undefined;
  if (!isEarlierRelease) return new Map(heads);
  // Earlier releases keep purging while they send a snapshot. Ignore their purges beyond what the snapshot covers.
  return new Map([...heads].map(([origin, version]) => [origin, Math.min(version, lastInSnapshot.get(origin) ?? 0)]));
}

/** `spans` are ascending `[first, last]` ranges. Returns 0 if there are none. */
function highestVersion({ spans }: Ranges): number {
  return spans.at(-1)?.[1] ?? 0;
}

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
