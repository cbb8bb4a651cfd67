/**
 * Decides whether `Merge` must remove (sweep) the local rows that a peer's snapshot lacks, and which rows may go.
 *
 * Suppose that a writer's version (transaction) 5 inserts a row and its version 9 deletes it, while this replica is
 * away. Once the peer has purged the tombstone, the only trace of the deletion is that the peer held version 5 in full,
 * and yet its snapshot lacks the row.
 *
 * A `PurgeRecord` has each writer's latest purged version (`heads`), the versions that were held in full at that time
 * (`settled`), and the latest timestamp of any purged tombstone (`horizon`). A snapshot arrives in pieces, and it
 * covers a version (`coveredVersions`) if the sender of every piece held that version.
 */
import { type Heads, type OriginId, type PurgeRecord, Ranges } from "@patina/base";
import type { DatabasePort } from "../ports.js";
import type { MergeProgress } from "./merge-progress.js";
import { isOutdated } from "./purge-announcements.js";

/** Returns the peer's record of purged tombstones, if this replica has missed one of those deletions. */
export function findMissedPurge(database: DatabasePort, progress: MergeProgress): PurgeRecord | undefined {
  const { senderPurge, coveredVersions } = progress;
  if (senderPurge === undefined) return undefined;
  const lastCovered = new Map([...coveredVersions].map(([origin, versions]) => [origin, highestVersion(versions)]));
  // Earlier releases, which send no `settled`, keep purging during a snapshot. Count only what all pieces covered.
  const isEarlierRelease = senderPurge.settled === undefined;
  const heads = new Map<OriginId, number>();
  for (const [origin, version] of senderPurge.heads)
    heads.set(origin, isEarlierRelease ? Math.min(version, lastCovered.get(origin) ?? 0) : version);
  const purgedHere = database.deletions.forgotten();
  const lacksPurgedVersion = isOutdated(database.held, purgedHere, heads);
  if (!lacksPurgedVersion) return undefined;
  // If the peer has sent no horizon, this replica's latest timestamp stands in for it.
  return { heads, horizon: senderPurge.horizon ?? database.highWater(), settled: senderPurge.settled ?? lastCovered };
}

/** `spans` are ascending `[first, last]` ranges. Returns 0 if there are none. */
function highestVersion({ spans }: Ranges): number {
  return spans.at(-1)?.[1] ?? 0;
}

/**
 * The versions whose rows count as deleted if the snapshot lacks them: those that are both covered and settled.
 *
 * If this database was copied at version 7, and both copies kept writing, `forks` has 7 for it. The peer's version 8
 * may then be the other copy's. Rows of versions above 7 are kept, because the peer may never have had them.
 */
export function sweepableVersions(progress: MergeProgress, settled: Heads, forks: Heads): Map<OriginId, Ranges> {
  const versions = new Map<OriginId, Ranges>();
  for (const [origin, covered] of progress.coveredVersions) {
    const lastSweptVersion = Math.min(settled.get(origin) ?? 0, forks.get(origin) ?? Infinity);
    versions.set(origin, covered.intersect(Ranges.of(1, lastSweptVersion)));
  }
  return versions;
}
