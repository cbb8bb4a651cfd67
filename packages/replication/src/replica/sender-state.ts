/**
 * Describes this replica to a peer that is reading a snapshot of its rows, piece by piece. From the description, the
 * peer learns which transactions (versions) the rows amount to, and which of its own rows it may delete.
 */
import { holdingsWithin } from "@patina/base";
import type { Frame, SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { appliedIn, latestVersion, missingDependencies } from "./held.js";
import { purgeFrames } from "./purge-announcements.js";

interface SenderState {
  /** The versions that this replica holds. */
  readonly holdings: SnapshotPiece["holdings"];
  /**
   * The versions that the peer needs in order to be complete. If version 9 overwrote a row of version 5, the snapshot
   * has only the rest of version 5, so the peer needs version 9 too.
   */
  readonly dependencies: SnapshotPiece["dependencies"];
}

/** The state for the first piece. A peer accepts only `spansMax` gaps in each writer's versions. */
export function fullState(database: DatabasePort, config: AgentConfig): SenderState {
  const holdings = holdingsWithin(appliedIn(database), config.gossip.spansMax);
  return { holdings, dependencies: database.dependencies() };
}

/**
 * The state for a later piece, which has only the dependencies that are new or are missing here. `revision` is the
 * database's change counter at the previous piece.
 */
export function stateSince(database: DatabasePort, revision: number): SenderState {
  // Pieces are read from the live rows. A version that has arrived since may have overwritten some, so it counts too.
  const changedWriters = database.held.changedSince(revision);
  const newVersions = changedWriters.map((writer) => [writer, latestVersion(database, writer)] as const);
  return { holdings: new Map(), dependencies: new Map([...newVersions, ...missingDependencies(database)]) };
}

/**
 * Once a tombstone is purged, the only sign of the deletion is that the snapshot lacks the row. These messages let the
 * peer delete such a row if this replica once had it, and if it is no newer than the newest purged tombstone.
 */
export function purgeAnnouncement({ deletions }: DatabasePort): Frame[] {
  const purgedVersions = deletions.forgotten();
  if (purgedVersions.size === 0) return [];
  const newestPurgedTimestamp = deletions.horizon;
  const versionsHeldAtPurge = deletions.settled();
  return [...purgeFrames(purgedVersions, newestPurgedTimestamp), { kind: "settled", heads: versionsHeldAtPurge }];
}
