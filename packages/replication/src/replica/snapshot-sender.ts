/**
 * Sends a snapshot of all rows to a peer that is merging this replica. `RequestResponder` passes in each `piece-want`
 * frame, which has a cursor and the number of the previous piece, and this class responds with one piece.
 *
 * The first piece comes with this replica's full state: the versions (transactions) that it holds, the versions that
 * its rows depend on, and an announcement of its purged tombstones. Later pieces are continuations, which describe only
 * what has changed. The full state is repeated if the peer missed a piece, or if more tombstones have been purged.
 */
import { type Heads, holdingsWithin, type NodeId, type Now } from "@patina/base";
import { type Frame, NO_CURSOR, type SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { appliedIn, latestVersion, missingDependencies } from "./held.js";
import { purgeFrames } from "./purge-announcements.js";
import { event, type ReplicaEffect } from "./replica-effect.js";
import type { TombstoneGc } from "./tombstone-gc.js";

export type PieceWant = Extract<Frame, { kind: "piece-want" }>;
/**
 * Rows _depend_ on the versions that may have overwritten others. If version 9 overwrote a row of version 5, the
 * snapshot has only the rest of version 5, so the peer is incomplete until it has version 9 too.
 */
type SenderState = Pick<SnapshotPiece, "holdings" | "dependencies">;

/** The last piece that a peer was sent, and this replica's state at that time. */
interface SentPiece {
  readonly number: number;
  readonly revision: number;
  /** For each writer, the latest version whose tombstones were purged. */
  readonly purged: Heads;
}

/** The value of `previous` in a piece that is not a continuation. */
const NO_PIECE = 0;

export class SnapshotSender {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #tombstoneGc: TombstoneGc;
  /** The peers for whose current merge this replica has verified that it has lost no rows. */
  readonly #verifiedPeers = new Set<NodeId>();
  readonly #lastSentPieces = new Map<NodeId, SentPiece>();
  #pieceCount = 0;

  constructor(database: DatabasePort, config: AgentConfig, tombstoneGc: TombstoneGc) {
    this.#database = database;
    this.#config = config;
    this.#tombstoneGc = tombstoneGc;
  }

  sendPiece(to: NodeId, want: PieceWant, now: Now): ReplicaEffect[] {
    const database = this.#database;
    const previous = this.#pieceToContinue(to, want);
    const announcement = previous === undefined ? this.#purgeAnnouncement() : [];
    // After a purge, the peer may treat rows that the snapshot lacks as deleted, so verify that the disk has lost none.
    const mustVerify = announcement.length > 0 && !this.#verifiedPeers.has(to);
    if (mustVerify && !database.merges.hasAllRows()) return [event({ kind: "rows-missing", peer: to })];

    const { after } = want;
    const { snapshotBytes } = this.#config.gossip;
    const isFirstPiece = after.length === 0;
    const { changes, next = NO_CURSOR } = database.snapshot(isFirstPiece ? undefined : after, snapshotBytes);
    const isLastPiece = next.length === 0;
    if (isLastPiece) this.forgetPeer(to);
    else if (mustVerify) this.#verifiedPeers.add(to);
    // Purging pauses until the last piece, because it would force the peer to restart its merge.
    this.#tombstoneGc.noteRead(to, isLastPiece, now);

    const state = previous === undefined ? this.#fullState() : this.#stateSince(previous);
    const number = ++this.#pieceCount;
    if (!isLastPiece)
      this.#lastSentPieces.set(to, {
        number,
        revision: database.held.revision,
        purged: database.deletions.forgotten(),
      });
    const piece: Frame = {
      kind: "piece",
      number,
      previous: previous?.number ?? NO_PIECE,
      ...state,
      changes,
      after,
      next,
    };
    return [...announcement, piece].map((frame) => ({ kind: "frame", to, frame }));
  }

  /** The last piece, if the peer has merged it and nothing has been purged since. */
  #pieceToContinue(peer: NodeId, want: PieceWant): SentPiece | undefined {
    const sent = this.#lastSentPieces.get(peer);
    if (sent?.number !== want.previous) return undefined;
    // `forgotten` returns the same map object until more tombstones are purged.
    return sent.purged === this.#database.deletions.forgotten() ? sent : undefined;
  }

  /**
   * Tells the peer which of its rows it may delete if the snapshot lacks them: those from versions that this replica
   * held in full when it purged (`settled`), and no newer than the latest purged tombstone (`horizon`).
   */
  #purgeAnnouncement(): Frame[] {
    const { deletions } = this.#database;
    const purged = deletions.forgotten();
    if (purged.size === 0) return [];
    return [...purgeFrames(purged, deletions.horizon), { kind: "settled", heads: deletions.settled() }];
  }

  #fullState(): SenderState {
    const holdings = holdingsWithin(appliedIn(this.#database), this.#config.gossip.spansMax);
    return { holdings, dependencies: this.#database.dependencies() };
  }

  /**
   * A continuation has no holdings, and lists only the dependencies that have changed or are missing here. Pieces are
   * read from the live rows, so a version that arrived since the last piece may have overwritten some, and counts too.
   */
  #stateSince({ revision }: SentPiece): SenderState {
    const database = this.#database;
    const changed = database.held.changedSince(revision).map((it) => [it, latestVersion(database, it)] as const);
    return { holdings: new Map(), dependencies: new Map([...changed, ...missingDependencies(database)]) };
  }

  forgetPeer(peer: NodeId): void {
    this.#verifiedPeers.delete(peer);
    this.#lastSentPieces.delete(peer);
  }
}
