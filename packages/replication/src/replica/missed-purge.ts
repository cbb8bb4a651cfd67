/**
 * Decides, after reading a snapshot of a peer's rows, whether this replica has missed a deletion for good. Suppose that
 * a writer's transaction (version) 9 deleted a row, and the peer has since purged the tombstone. If this replica has
 * only versions 1-7, it still has the row, and nothing in the snapshot deletes it. The caller must then find such rows.
 *
 * `Heads` is a map from each writer (origin) to one version number.
 */
import type { Heads, OriginId, PurgeRecord, Ranges } from "@patina/base";
import type { DatabasePort } from "../ports.js";
import type { MergeProgress } from "./merge-progress.js";
import { isOutdated, type PurgeAnnouncement } from "./purge-announcements.js";

/** Returns the peer's record of purged tombstones, if this replica has missed one of those deletions. */
export function findMissedPurge(database: DatabasePort, progress: MergeProgress): PurgeRecord | undefined {
  const { senderPurge } = progress;
  if (senderPurge === undefined) return undefined;
  const { purgedUpTo, heldAtPurge } = readAnnouncement(senderPurge, lastVersionsInSnapshot(progress));
  if (hasSeenDeletions(database, purgedUpTo)) return undefined;
  // Earlier releases do not announce this timestamp, so the latest one known here stands in for it.
  const newestPurgedTimestamp = senderPurge.horizon ?? database.highWater();
  // The record has the same field names as the peer's announcement.
  return { heads: purgedUpTo, horizon: newestPurgedTimestamp, settled: heldAtPurge };
}

interface PeerPurge {
  /** The latest versions whose tombstones the peer has purged. */
  readonly purgedUpTo: Heads;
  /** The versions that the peer had at that time. They tell the rows that it deleted from those that it never had. */
  readonly heldAtPurge: Heads;
}

function readAnnouncement(announcement: PurgeAnnouncement, lastInSnapshot: Heads): PeerPurge {
  const { heads: purgedUpTo, settled: heldAtPurge } = announcement;
  if (heldAtPurge !== undefined) return { purgedUpTo: new Map(purgedUpTo), heldAtPurge };
  // An earlier release does not say what it held, so the snapshot's versions stand in for that. It also keeps purging
  // while it sends: if the snapshot ends at version 9, a purge up to 12 counts only as a purge up to 9.
  const capped = new Map<OriginId, number>();
  for (const [origin, version] of purgedUpTo) capped.set(origin, Math.min(version, lastInSnapshot.get(origin) ?? 0));
  return { purgedUpTo: capped, heldAtPurge: lastInSnapshot };
}

/** To have seen the deletions up to version 9, this replica must hold versions 1-9, or have purged as far itself. */
function hasSeenDeletions(database: DatabasePort, upTo: Heads): boolean {
  const purgedHere = database.deletions.forgotten();
  return !isOutdated(database.held, purgedHere, upTo);
}

function lastVersionsInSnapshot({ coveredVersions }: MergeProgress): Heads {
  return new Map([...coveredVersions].map(([origin, ranges]) => [origin, highestVersion(ranges)]));
}

/** `spans` are ascending `[first, last]` ranges. Returns 0 if there are none. */
function highestVersion({ spans }: Ranges): number {
  return spans.at(-1)?.[1] ?? 0;
}
