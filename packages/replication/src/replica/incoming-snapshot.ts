/**
 * Writes the pieces of a peer's snapshot, works out which versions they have brought, and finds the rows that the peer
 * has deleted. A deletion normally arrives as a tombstone. But suppose that this host was away for a week, during which
 * the peer deleted a row, and later purged its old tombstones. The only sign of the deletion is then that the snapshot
 * lacks the row, so such rows are removed by mark and sweep. The peer reports its latest purge for this.
 */
import {
  type Change,
  coversHeads,
  type Heads,
  heldVersions,
  type Holdings,
  type Now,
  type OriginId,
  type PurgeRecord,
  Ranges,
  VERSION_MAX,
} from "@patina/base";
import { NO_CURSOR, type SnapshotPiece } from "@patina/gossip";
import type { DatabasePort, MergesPort } from "../ports.ts";
import type { EarlyChanges } from "./early-changes.ts";
import { isApplied } from "./held.ts";
import { hasMissedPurgedDeletions, type PurgeAnnouncement } from "./purge-announcements.ts";
import { event, type ReplicaEffect } from "./replica-effect.ts";

/** What a piece says about its sender, because the rows alone do not show which versions they bring. */
export interface SenderState {
  /** By writer, the versions that the snapshot contains. Only the first piece lists them. */
  readonly holdings: SnapshotPiece["holdings"];
  /**
   * By writer, the version that the receiver must reach to be complete. Suppose that version 5 wrote rows A and B. The
   * receiver copies A, and then version 9 overwrites B at the sender. Version 5's value of B no longer exists, so the
   * receiver needs version 9 too.
   */
  readonly dependencies: SnapshotPiece["dependencies"];
}

export class IncomingSnapshot {
  readonly #database: DatabasePort;
  readonly #earlyChanges: EarlyChanges;
  readonly senderAtStart: SenderState;
  /** The versions that the snapshot covers: those that its sender held. */
  #coveredVersions: ReadonlyMap<OriginId, Ranges>;
  /**
   * The versions that have a row which its table rejected, and those from an origin's first future-dated row on. Normal
   * replication fetches these versions later.
   */
  readonly skippedVersions = new Map<OriginId, Ranges>();
  /** The versions that the current sender last reported. */
  #senderHoldings: Holdings;
  /** Which tombstones the current sender has purged. Undefined if it has purged none. */
  #senderPurge: PurgeAnnouncement | undefined;
  /** Whether the merge has brought a row that was missing although its version was already held. */
  hasRecovered = false;
  /** How many local rows have been removed because the sender had deleted them. */
  removed = 0;
  /** The cursor from which to request the next piece. */
  cursor: Uint8Array = NO_CURSOR;
  /** The peer's purge, if it removed tombstones that never arrived here. `planSweep` sets this field. */
  missedPurge: PurgeRecord | undefined;

  constructor(database: DatabasePort, earlyChanges: EarlyChanges, { holdings, dependencies }: SnapshotPiece) {
    this.#database = database;
    this.#earlyChanges = earlyChanges;
    this.senderAtStart = { holdings, dependencies };
    this.#coveredVersions = new Map([...holdings].map(([origin, holding]) => [origin, heldVersions(holding)]));
    this.#senderHoldings = holdings;
  }

  // For each piece.

  /**
   * Whether the download must restart, because the peer has purged more tombstones since the earlier pieces. Suppose
   * that the first piece brought a row, and the peer then deleted the row and purged its tombstone. No tombstone will
   * arrive, and the sweep will not remove the row either, so this replica would keep it.
   */
  isInvalidatedBy(latestPurge: PurgeAnnouncement | undefined): boolean {
    const purgeAtEarlierPieces = this.#senderPurge;
    if (latestPurge === undefined) return false; // The peer has never purged.
    if (purgeAtEarlierPieces === undefined) return true; // It has now purged for the first time.
    // Each purge lists the versions that the peer had at the time. A purge that lists no higher version is not new.
    const isAlreadyKnown = coversHeads(peerVersionsAt(purgeAtEarlierPieces), peerVersionsAt(latestPurge));
    return !isAlreadyKnown;
  }

  /**
   * Records the state that a sender has reported. An interrupted merge may resume with another sender, and then covers
   * only the versions that both senders held. If the first held 1-50 and the second holds 1-40, only 1-40 are covered.
   */
  noteSenderState(holdings: Holdings, purge: PurgeAnnouncement | undefined): void {
    const covered = new Map<OriginId, Ranges>();
    for (const [origin, holding] of holdings) {
      const both = heldVersions(holding).intersect(this.#coveredVersions.get(origin) ?? Ranges.empty);
      if (!both.isEmpty) covered.set(origin, both);
    }
    this.#coveredVersions = covered;
    this.#senderHoldings = holdings;
    this.#senderPurge = purge;
  }

  /** Marks a piece's rows, so that the sweep keeps them. If the peer has never purged, there will be no sweep. */
  markRows(piece: SnapshotPiece): void {
    if (this.#senderPurge !== undefined) this.#database.merges.mark(piece.changes);
  }

  /** Writes the rows of the versions that this replica has not applied yet. */
  writeNewVersions(piece: SnapshotPiece, now: Now): ReplicaEffect[] {
    const newChanges = piece.changes.filter((it) => !isApplied(this.#database, it));
    return this.#write(newChanges, piece.dependencies, now);
  }

  /**
   * Writes the rows of the versions that this replica has already applied, in case some of those rows are missing here.
   * Sets `hasRecovered` if that changes the digest.
   */
  rewriteAppliedVersions(piece: SnapshotPiece, now: Now): ReplicaEffect[] {
    const database = this.#database;
    // If the peer has missed deletions, its older versions may contain deleted rows, so skip those versions.
    const skipUpTo = this.#versionsThatMayUndoDeletions();
    const changes = piece.changes.filter(
      (it) => isApplied(database, it) && it.version > (skipUpTo.get(it.origin) ?? 0),
    );
    const digestBefore = database.digest();
    const noDependencies: Heads = new Map();
    const effects = this.#write(changes, noDependencies, now);
    this.hasRecovered ||= database.digest() !== digestBefore;
    return effects;
  }

  /**
   * Returns, for each origin, the version up to which the peer's rows could undo a deletion. The map is normally empty.
   *
   * Suppose that version 3 wrote a row, version 8 deleted it, and this replica has since purged its record of the
   * deletion. A peer that never got version 8 still sends the row, and nothing here would reject it.
   */
  #versionsThatMayUndoDeletions(): Heads {
    const { deletions } = this.#database;
    const deletionsPurgedByPeer: Heads = this.#senderPurge?.heads ?? new Map();
    const deletionsPurgedHere = deletions.latestPurgedVersions(); // Version 8 in the example.
    const hasPeerMissedDeletions = hasMissedPurgedDeletions(
      this.#senderHoldings,
      deletionsPurgedByPeer,
      deletionsPurgedHere,
    );
    // The purge left no trace that version 3 was the one that wrote the row. So return every version that this replica
    // held when it purged.
    return hasPeerMissedDeletions ? deletions.versionsHeldAtPurge() : new Map();
  }

  /**
   * Writes the changes. A change is recorded as skipped if its timestamp is too far in the future, or if a table
   * rejects it.
   */
  #write(changes: readonly Change[], dependencies: Heads, now: Now): ReplicaEffect[] {
    const latestTimestamp = this.#earlyChanges.latestAccepted(now, this.#database.highWater());
    const timelyChanges = changes.filter(({ hlc }) => hlc <= latestTimestamp);
    const { rows, quarantined, conflicts } = this.#database.join(timelyChanges, dependencies);
    // Later versions are future-dated too, but may have no rows left to show it. Holding those would leave a gap, which
    // counts as held once the writer is taken for lost.
    for (const { origin, version, hlc } of changes)
      if (hlc > latestTimestamp) this.#noteSkipped(origin, this.#coveredFrom(origin, version));
    for (const { change } of quarantined) this.#noteSkipped(change.origin, Ranges.of(change.version, change.version));
    const effects: ReplicaEffect[] = conflicts.map(event);
    if (rows.length > 0) effects.push(event({ kind: "changed", source: "remote", rows }));
    return effects;
  }

  /** This version, and the later ones that the snapshot covers. */
  #coveredFrom(origin: OriginId, version: number): Ranges {
    const later = (this.#coveredVersions.get(origin) ?? Ranges.empty).intersect(Ranges.of(version, VERSION_MAX));
    return later.union(Ranges.of(version, version));
  }

  #noteSkipped(origin: OriginId, versions: Ranges): void {
    this.skippedVersions.set(origin, versions.union(this.skippedVersions.get(origin) ?? Ranges.empty));
  }

  // After the last piece.

  /** Sets `missedPurge` after the last piece, and returns whether a sweep is needed. */
  planSweep(): boolean {
    this.missedPurge = this.#findMissedPurge();
    return this.missedPurge !== undefined;
  }

  /**
   * Returns the peer's purge, if this replica has missed one of its deletions. Suppose that version 9 deleted a row,
   * and the peer has purged the tombstone. With only versions 1-7, this replica still has the row.
   */
  #findMissedPurge(): PurgeRecord | undefined {
    const purge = this.#senderPurge;
    if (purge === undefined) return undefined;
    const { heads, settled } = completeAnnouncement(purge, this.#coveredVersions);
    const { held, deletions } = this.#database;
    if (!hasMissedPurgedDeletions(held, deletions.latestPurgedVersions(), heads)) return undefined;
    // A peer on an earlier release does not announce `horizon`, so use the newest timestamp in this database instead.
    return { heads, horizon: purge.horizon ?? this.#database.highWater(), settled };
  }

  /** Checks the next `rowsMax` local rows, and removes and returns those that the peer has deleted. */
  sweep({ settled, horizon }: PurgeRecord, rowsMax: number): ReturnType<MergesPort["sweep"]> {
    // An unmarked row may simply never have reached the peer. The row counts as deleted only if the peer had its
    // version, and the row is no newer than the peer's newest purged tombstone.
    const versionsThatPeerHad = this.#sweepableVersions(settled, this.#database.lineage.forks);
    const batch = this.#database.merges.sweep(versionsThatPeerHad, horizon, rowsMax);
    this.removed += batch.rows.length;
    return batch;
  }

  /**
   * Returns the versions whose rows count as deleted if the snapshot lacks them. A version must meet three conditions:
   *
   * - The snapshot covers the version.
   * - The peer held the version in full when it purged.
   * - The version is not above `forkedAt`. If a writer's disk was cloned at version 7 and both copies kept writing,
   *   there are two different versions 8. The peer may hold the other version 8, and never have had this replica's
   *   rows.
   */
  #sweepableVersions(heldByPeerAtPurge: Heads, forkedAt: Heads): Map<OriginId, Ranges> {
    const sweepable = new Map<OriginId, Ranges>();
    for (const [origin, versions] of this.#coveredVersions) {
      const lastSweepable = Math.min(heldByPeerAtPurge.get(origin) ?? 0, forkedAt.get(origin) ?? Infinity);
      sweepable.set(origin, versions.intersect(Ranges.of(1, lastSweepable)));
    }
    return sweepable;
  }

  /**
   * Records the merged versions as received, except for those that this database wrote itself. If the sender held
   * versions 1-50, and a row of version 7 was rejected, the merge has brought 1-6 and 8-50.
   */
  recordVersions(): void {
    const versions = new Map<OriginId, Ranges>();
    for (const [origin, covered] of this.#coveredVersions)
      versions.set(origin, covered.subtract(this.skippedVersions.get(origin) ?? Ranges.empty));
    versions.delete(this.#database.origin);
    this.#database.merges.finish(versions, this.missedPurge);
  }
}

function peerVersionsAt({ settled }: PurgeAnnouncement): ReadonlyMap<OriginId, number> {
  return settled ?? new Map<OriginId, number>();
}

/** Fills in the versions that an earlier release leaves out of its announcement. */
function completeAnnouncement(
  { heads, settled }: PurgeAnnouncement,
  covered: ReadonlyMap<OriginId, Ranges>,
): Pick<PurgeRecord, "heads" | "settled"> {
  if (settled !== undefined) return { heads: new Map(heads), settled };
  // A peer on an earlier release does not announce what it held, so use the snapshot's versions instead. Such a peer
  // also keeps purging while it sends the snapshot, so cap the purge: if the snapshot ends at version 9, a purge up to
  // version 12 counts as a purge up to 9.
  const lastInSnapshot = new Map([...covered].map(([origin, ranges]) => [origin, highestVersion(ranges)]));
  const capped = new Map<OriginId, number>();
  for (const [origin, version] of heads) capped.set(origin, Math.min(version, lastInSnapshot.get(origin) ?? 0));
  return { heads: capped, settled: lastInSnapshot };
}

function highestVersion({ spans }: Ranges): number {
  return spans.at(-1)?.[1] ?? 0;
}
