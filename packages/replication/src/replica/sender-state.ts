/**
 * A peer can catch up by copying all of this replica's rows (a snapshot), one piece at a time. The rows alone do not
 * tell it which transactions it has then received, so this file builds that information to go with the pieces.
 * Each writer numbers its transactions 1, 2, 3 and so on, and these numbers are called versions.
 */
import { holdingsWithin } from "@patina/base";
import type { Frame, SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { appliedIn, latestVersion, missingDependencies } from "./held.js";
import { purgeFrames } from "./purge-announcements.js";

interface SenderState {
  /** By writer, the versions that the snapshot contains. Only the first piece lists them. */
  readonly holdings: SnapshotPiece["holdings"];
  /**
   * By writer, the version that the peer must reach before its data is consistent. Suppose that version 5 wrote rows A
   * and B, and version 9 overwrites B before it is copied. The peer gets only half of version 5, and so needs 9 too.
   */
  readonly dependencies: SnapshotPiece["dependencies"];
}

/** The state for the first piece. The list of versions is cut to the `spansMax` gaps that a peer accepts. */
export function fullState(database: DatabasePort, config: AgentConfig): SenderState {
  const holdings = holdingsWithin(appliedIn(database), config.gossip.spansMax);
  return { holdings, dependencies: database.dependencies() };
}

/** The state for a later piece. `revision` is the database's change counter at the previous piece. */
export function stateSince(database: DatabasePort, revision: number): SenderState {
  // Pieces are read from the live rows, so any version since the previous piece may have overwritten uncopied rows.
  const changedWriters = database.held.changedSince(revision);
  const newVersions = changedWriters.map((writer) => [writer, latestVersion(database, writer)] as const);
  // If this replica is itself still waiting for versions to become consistent, the peer needs those as well.
  return { holdings: new Map(), dependencies: new Map([...newVersions, ...missingDependencies(database)]) };
}

/**
 * Tells the peer how far this replica has purged its tombstones, the records of deleted rows. If the peer has a row
 * that the snapshot lacks, it must decide whether that row was deleted here, or has just never arrived here.
 */
export function purgeAnnouncement({ deletions }: DatabasePort): Frame[] {
  const lastPurgedVersions = deletions.forgotten();
  if (lastPurgedVersions.size === 0) return [];
  // A row that is newer than every purged deletion cannot have been deleted by one, so the peer keeps it.
  const newestPurgedTimestamp = deletions.horizon;
  // The peer also keeps a row whose version had not arrived here by the time of the purge.
  const versionsHeldAtPurge = deletions.settled();
  return [...purgeFrames(lastPurgedVersions, newestPurgedTimestamp), { kind: "settled", heads: versionsHeldAtPurge }];
}
