/**
 * A replica that is far behind, or has rows missing, downloads a snapshot of all of a peer's rows in pieces. This class
 * writes one piece to the database.
 *
 * Each writer (origin) numbers its transactions as versions, and a piece groups its rows into one `Change` per version.
 * `Heads` has one version number per origin.
 */
import type { Change, Heads, Now } from "@patina/base";
import type { SnapshotPiece } from "@patina/gossip";
import type { DatabasePort } from "../ports.js";
import type { EarlyChanges } from "./early-changes.js";
import { isApplied } from "./held.js";
import type { MergeProgress } from "./merge-progress.js";
import { hasMissedPurgedDeletions } from "./purge-announcements.js";
import { event, type ReplicaEffect } from "./replica-effect.js";

export class PieceWriter {
  readonly #database: DatabasePort;
  /** Decides how far in the future a change's timestamp may be. */
  readonly #earlyChanges: EarlyChanges;

  constructor(database: DatabasePort, earlyChanges: EarlyChanges) {
    this.#database = database;
    this.#earlyChanges = earlyChanges;
  }

  /** Writes the rows of the versions that this replica has not applied yet. */
  writeNewVersions(piece: SnapshotPiece, progress: MergeProgress, now: Now): ReplicaEffect[] {
    const newChanges = piece.changes.filter((it) => !isApplied(this.#database, it));
    return this.#write(newChanges, piece.dependencies, progress, now);
  }

  /**
   * Writes the rows of the versions that this replica has already applied, in case some of those rows are missing here.
   * Sets `progress.hasRecovered` if that changes the digest, the hash of all rows.
   */
  rewriteAppliedVersions(piece: SnapshotPiece, progress: MergeProgress, now: Now): ReplicaEffect[] {
    const database = this.#database;
    // If the peer has missed deletions, its older versions may contain deleted rows, so skip those versions.
    const skipUpTo = this.#versionsThatMayUndoDeletions(progress);
    const changes = piece.changes.filter(
      (it) => isApplied(database, it) && it.version > (skipUpTo.get(it.origin) ?? 0),
    );
    const digestBefore = database.digest();
    const noDependencies: Heads = new Map();
    const effects = this.#write(changes, noDependencies, progress, now);
    progress.hasRecovered ||= database.digest() !== digestBefore;
    return effects;
  }

  /**
   * Returns, for each origin, the version up to which the peer's rows could undo a deletion. The map is normally empty.
   *
   * Suppose that version 3 wrote a row, version 8 deleted it, and this replica has since purged its record of the
   * deletion. A peer that never got version 8 still sends the row, and nothing here would reject it.
   */
  #versionsThatMayUndoDeletions(progress: MergeProgress): Heads {
    const { deletions } = this.#database;
    const deletionsPurgedByPeer: Heads = progress.senderPurge?.heads ?? new Map();
    const deletionsPurgedHere = deletions.latestPurgedVersions(); // Version 8 in the example.
    // The peer has missed the deletion if it neither holds version 8 nor has purged that far itself.
    const hasPeerMissedDeletions = hasMissedPurgedDeletions(
      progress.senderHoldings,
      deletionsPurgedByPeer,
      deletionsPurgedHere,
    );
    // The purge left no trace that version 3 was the one that wrote the row. So return every version that this replica
    // held when it purged.
    return hasPeerMissedDeletions ? deletions.versionsHeldAtPurge() : new Map();
  }

  /**
   * Writes the changes. A change is recorded as skipped if its timestamp (`hlc`) is too far in the future, or if a
   * table rejects it. `dependencies` are later versions that have overwritten rows at the peer, and must arrive here
   * too.
   */
  #write(changes: readonly Change[], dependencies: Heads, progress: MergeProgress, now: Now): ReplicaEffect[] {
    const latestTimestamp = this.#earlyChanges.latestAccepted(now, this.#database.highWater());
    const timelyChanges = changes.filter(({ hlc }) => hlc <= latestTimestamp);
    const { rows, quarantined: rejected, conflicts } = this.#database.join(timelyChanges, dependencies);
    for (const { origin, version, hlc } of changes) if (hlc > latestTimestamp) progress.noteSkipped(origin, version);
    for (const { change } of rejected) progress.noteSkipped(change.origin, change.version);
    const effects: ReplicaEffect[] = conflicts.map(event);
    if (rows.length > 0) effects.push(event({ kind: "changed", source: "remote", rows }));
    return effects;
  }
}
