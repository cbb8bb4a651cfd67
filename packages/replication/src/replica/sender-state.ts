/**
 * Builds the information that accompanies a snapshot, in which a peer copies all of this replica's rows piece by piece.
 * The rows alone do not tell the peer which transactions it has received, or which rows were deleted.
 *
 * Each writer numbers its transactions 1, 2, 3 and so on, and these numbers are called versions.
 */
import { truncateToMaxGaps } from "@patina/base";
import type { Frame, SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { appliedHoldings, latestVersion, missingDependencies } from "./held.js";
import { purgeFrames } from "./purge-announcements.js";

interface SenderState {
  /** By writer, the versions that the snapshot contains. Only the first piece lists them. */
  readonly holdings: SnapshotPiece["holdings"];
  /**
   * By writer, the version that the peer must reach before its data is consistent. Suppose that version 5 wrote rows A
   * and B. The peer copies A, and then version 9 overwrites B here. Version 5's value of B no longer exists, so the
   * peer's copy of version 5 is incomplete until the peer has version 9 too.
   */
  readonly dependencies: SnapshotPiece["dependencies"];
}

/** Returns the state for the first piece. The holdings are cut off after `spansMax` gaps, the most a peer accepts. */
export function fullState(database: DatabasePort, config: AgentConfig): SenderState {
  const holdings = truncateToMaxGaps(appliedHoldings(database), config.gossip.spansMax);
  return { holdings, dependencies: database.dependencies() };
}

/** Returns the state for a later piece. `revision` is the database's change counter at the previous piece. */
export function stateSince(database: DatabasePort, revision: number): SenderState {
  // Every version since the previous piece is a dependency, because it may have overwritten a row not yet copied.
  const changedWriters = database.held.changedSince(revision);
  const newVersions = changedWriters.map((writer) => [writer, latestVersion(database, writer)] as const);
  // If this replica is itself still waiting for versions to become consistent, the peer needs those as well.
  return { holdings: new Map(), dependencies: new Map([...newVersions, ...missingDependencies(database)]) };
}

/**
 * Returns the frames that say how far this replica has purged its tombstones, the records of deleted rows. The peer
 * needs them if it has a row that the snapshot lacks: that row was either deleted here, or has never arrived here.
 */
export function purgeAnnouncement({ deletions }: DatabasePort): Frame[] {
  const lastPurgedVersions = deletions.latestPurgedVersions();
  if (lastPurgedVersions.size === 0) return [];
  // The peer keeps a row that is newer than every purged tombstone, because none of them can have deleted the row.
  const newestPurgedTimestamp = deletions.horizon;
  // The peer also keeps a row whose version had not arrived here by the time of the purge.
  const versionsHeldAtPurge = deletions.versionsHeldAtPurge();
  return [...purgeFrames(lastPurgedVersions, newestPurgedTimestamp), { kind: "settled", heads: versionsHeldAtPurge }];
}
