/**
 * Requests the pieces of a peer's snapshot one at a time, for `Merge`, and recognises the responses.
 *
 * Besides rows, the first piece has the peer's full state, such as its version vector. That state is large, so a later
 * request names the `previous` piece that was written here, and the peer may then omit the state:
 *
 *   request { previous: 0 }  ->  piece { number: 7, previous: 0 }, with the full state
 *   request { previous: 7 }  ->  piece { number: 8, previous: 7 }, without it
 */
import type { NodeId, Now } from "@patina/base";
import { isSameCursor } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import type { MergeReason } from "../protocol.js";
import type { ReplicaEffect } from "./replica-effect.js";

/** As `previous`, this asks for the full state in a request, and marks a piece that has the full state. */
const NO_PREVIOUS_PIECE = 0;

interface PieceHeader {
  readonly number: number;
  readonly previous: number;
  /** The cursor at which the piece's rows start. */
  readonly after: Uint8Array;
}

/** The exchange with one peer. */
export interface Transfer {
  readonly peer: NodeId;
  readonly reason: MergeReason;
  /** The monotonic time at which the merge's next step becomes overdue. */
  untilMs: number;
  retries: number;
  /** The piece that the next request names. */
  previous: number;
}

export function newTransfer(peer: NodeId, reason: MergeReason): Transfer {
  return { peer, reason, untilMs: 0, retries: 0, previous: NO_PREVIOUS_PIECE };
}

/**
 * Extra timeout for large pieces. A piece may list every database that has ever written (origin) four times. At
 * 4 Mbit/s, the lists of 1,000 origins take this long to arrive.
 */
const WAIT_PER_1000_ORIGINS_MS = 200;

export class PieceRequests {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** The most writers (origins) that a peer has reported. */
  #originCountMax = 0;

  constructor(database: DatabasePort, config: AgentConfig) {
    this.#database = database;
    this.#config = config;
  }

  noteWriterCount(count: number): void {
    this.#originCountMax = Math.max(this.#originCountMax, count);
  }

  /** Requests the rows after a cursor, and sets the transfer's deadline. */
  request(transfer: Transfer, after: Uint8Array, now: Now): ReplicaEffect {
    const { peer: to, previous } = transfer;
    // `held` is this replica's version vector, which has one entry per writer.
    const writerCount = Math.max(this.#originCountMax, this.#database.held.size);
    const extraWaitMs = Math.floor(writerCount / 1000) * WAIT_PER_1000_ORIGINS_MS;
    transfer.untilMs = now.monotonicMs + this.#config.gossip.wantTimeoutMs + extraWaitMs;
    return { kind: "frame", to, frame: { kind: "piece-want", after, previous } };
  }
}

export function hasFullState(piece: PieceHeader): boolean {
  return piece.previous === NO_PREVIOUS_PIECE;
}

/** False for a stale piece, such as a second response to a repeated request. */
export function answersLastRequest(piece: PieceHeader, transfer: Transfer, requestedCursor: Uint8Array): boolean {
  if (!isSameCursor(piece.after, requestedCursor)) return false;
  return hasFullState(piece) || piece.previous === transfer.previous;
}

/** Writing the piece may still fail. Until `noteWritten`, a further request therefore asks for the full state. */
export function noteReceived(transfer: Transfer): void {
  transfer.retries = 0;
  transfer.previous = NO_PREVIOUS_PIECE;
}

export function noteWritten(transfer: Transfer, piece: PieceHeader): void {
  transfer.previous = piece.number;
}
