/**
 * Decides, after reading a snapshot of a peer's rows, whether this replica has missed a deletion for good. Suppose that
 * a writer's transaction (version) 9 deleted a row, and the peer has since purged the tombstone. If this replica has
 * only versions 1-7, it still has the row, and nothing in the snapshot deletes the row. The caller must then search for
 * local rows that the snapshot lacks.
 *
 * `Heads` is a map from each writer (origin) to one version number.
 */
import type { Heads, OriginId, PurgeRecord, Ranges } from "@patina/base";
import type { DatabasePort } from "../ports.js";
import type { MergeProgress } from "./merge-progress.js";
import { hasMissedPurgedDeletions, type PurgeAnnouncement } from "./purge-announcements.js";

/** Returns the peer's record of purged tombstones, if this replica has missed one of those deletions. */
export function findMissedPurge(database: DatabasePort, progress: MergeProgress): PurgeRecord | undefined {
  const { senderPurge } = progress;
  if (senderPurge === undefined) return undefined;
  const { purgedUpTo, heldAtPurge } = readAnnouncement(senderPurge, lastVersionsInSnapshot(progress));
  if (hasSeenDeletions(database, purgedUpTo)) return undefined;
  // A peer on an earlier release does not announce `horizon`, so use the newest timestamp in this database instead.
  const newestPurgedTimestamp = senderPurge.horizon ?? database.highWater();
  return { heads: purgedUpTo, horizon: newestPurgedTimestamp, settled: heldAtPurge };
}

interface PeerPurge {
  /** The latest versions whose tombstones the peer has purged. Stored and sent as `heads`. */
  readonly purgedUpTo: Heads;
  /** The versions that the peer held when it purged. Stored and sent as `settled`. */
  readonly heldAtPurge: Heads;
}

/** Reads the peer's announcement of its purge, and fills in what an earlier release leaves out. */
function readAnnouncement(announcement: PurgeAnnouncement, lastInSnapshot: Heads): PeerPurge {
  const { heads: purgedUpTo, settled: heldAtPurge } = announcement;
  if (heldAtPurge !== undefined) return { purgedUpTo: new Map(purgedUpTo), heldAtPurge };
  // A peer on an earlier release does not announce what it held, so use the snapshot's versions instead. Such a peer
  // also keeps purging while it sends the snapshot, so cap the purge: if the snapshot ends at version 9, a purge up to
  // version 12 counts as a purge up to 9.
  const capped = new Map<OriginId, number>();
  for (const [origin, version] of purgedUpTo) capped.set(origin, Math.min(version, lastInSnapshot.get(origin) ?? 0));
  return { purgedUpTo: capped, heldAtPurge: lastInSnapshot };
}

/** Whether this replica holds all versions up to `upTo`, or has itself purged that far. */
function hasSeenDeletions(database: DatabasePort, upTo: Heads): boolean {
  const purgedHere = database.deletions.latestPurgedVersions();
  return !hasMissedPurgedDeletions(database.held, purgedHere, upTo);
}

function lastVersionsInSnapshot({ coveredVersions }: MergeProgress): Heads {
  return new Map([...coveredVersions].map(([origin, ranges]) => [origin, highestVersion(ranges)]));
}

/** Returns the end of the last `[first, last]` range, or 0 if there are no ranges. */
function highestVersion({ spans }: Ranges): number {
  return spans.at(-1)?.[1] ?? 0;
}
