/**
 * Writes the rows of one piece of a peer's snapshot to the database, for `Merge`. The rows are grouped into changes, by
 * the version (transaction) that wrote them. Each origin (writing database) numbers its own versions, and `Heads` has
 * one such number per origin.
 *
 * Every merge writes the rows of versions that are new here. A merge that looks for lost rows then also writes those of
 * versions that were already applied. If that second step changes the digest (the hash of all rows), rows were missing.
 */
import type { Change, Heads, Now } from "@patina/base";
import type { SnapshotPiece } from "@patina/gossip";
import type { DatabasePort } from "../ports.js";
import type { EarlyChanges } from "./early-changes.js";
import { isApplied } from "./held.js";
import type { MergeProgress } from "./merge-progress.js";
import { isOutdated } from "./purge-announcements.js";
import { event, type ReplicaEffect } from "./replica-effect.js";

export class PieceWriter {
  readonly #database: DatabasePort;
  /** Decides how far in the future a change's timestamp may be. */
  readonly #earlyChanges: EarlyChanges;

  constructor(database: DatabasePort, earlyChanges: EarlyChanges) {
    this.#database = database;
    this.#earlyChanges = earlyChanges;
  }

  writeNewVersions(piece: SnapshotPiece, progress: MergeProgress, now: Now): ReplicaEffect[] {
    const newChanges = piece.changes.filter((it) => !isApplied(this.#database, it));
    return this.#write(newChanges, piece.dependencies, progress, now);
  }

  /** Recovers lost rows, without bringing deleted rows back. Sets `progress.hasRecovered` if any row changes. */
  rewriteAppliedVersions(piece: SnapshotPiece, progress: MergeProgress, now: Now): ReplicaEffect[] {
    const database = this.#database;
    // Normally nothing is skipped. If the peer has missed deletions, though, its older rows may be deleted ones.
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
   * Returns, for each origin, the version up to which the peer's rows could undo a deletion. Suppose that version 3
   * wrote a row, version 8 deleted it, and this replica has since purged its record of the deletion. A peer that never
   * got version 8 still sends the row, and nothing here would reject it.
   */
  #versionsThatMayUndoDeletions(progress: MergeProgress): Heads {
    const { deletions } = this.#database;
    const deletionsPurgedByPeer: Heads = progress.senderPurge?.heads ?? new Map();
    const deletionsPurgedHere = deletions.forgotten(); // The latest of each origin: version 8 in the example.
    // The peer knows of a deletion if it holds that version, or has purged it too.
    const hasPeerMissedDeletions = isOutdated(progress.senderHoldings, deletionsPurgedByPeer, deletionsPurgedHere);
    // `settled` gives the versions that this replica had when it purged, say 1 to 40. The purge left no trace of which
    // of them wrote the deleted row, so all of them must be skipped.
    return hasPeerMissedDeletions ? deletions.settled() : new Map();
  }

  /**
   * Changes whose timestamp (`hlc`) is too far in the future, or which a table rejects, are recorded as skipped.
   * `dependencies` are later versions that have overwritten rows at the peer, and so must arrive here too.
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
