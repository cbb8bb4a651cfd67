/**
 * Requests the pieces of a snapshot of a peer's rows one at a time, and recognises the responses.
 *
 * Besides rows, the first piece carries the peer's full state, such as its version vector. The state is large, so each
 * later request names the last piece that was written here. The peer may then omit the state:
 *
 *   request { previous: 0 }  ->  piece { number: 7, previous: 0 }, with the full state
 *   request { previous: 7 }  ->  piece { number: 8, previous: 7 }, without the full state
 */
import type { NodeId, Now } from "@patina/base";
import { isSameCursor } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import type { MergeReason } from "../protocol.js";
import type { ReplicaEffect } from "./replica-effect.js";

/** The value of `previous` in a request for the full state, and in a piece that has the full state. */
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
  /** The value of `previous` for the next request. */
  previous: number;
}

export function newTransfer(peer: NodeId, reason: MergeReason): Transfer {
  return { peer, reason, untilMs: 0, retries: 0, previous: NO_PREVIOUS_PIECE };
}

/**
 * The extra timeout for every 1,000 writers (databases that have ever written). A piece may list each writer four
 * times. At 4 Mbit/s, those lists take 200 ms per 1,000 writers.
 */
const WAIT_PER_1000_ORIGINS_MS = 200;

export class PieceRequests {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** The most writers that any peer has reported. */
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

/** Whether the piece responds to the latest request. A second response to a repeated request does not. */
export function answersLastRequest(piece: PieceHeader, transfer: Transfer, requestedCursor: Uint8Array): boolean {
  if (!isSameCursor(piece.after, requestedCursor)) return false;
  return hasFullState(piece) || piece.previous === transfer.previous;
}

/**
 * Records that a piece has arrived. Writing the piece may still fail, so until `noteWritten`, any further request asks
 * for the full state.
 */
export function noteReceived(transfer: Transfer): void {
  transfer.retries = 0;
  transfer.previous = NO_PREVIOUS_PIECE;
}

/** Records that the piece was written, so that the next request can name it. */
export function noteWritten(transfer: Transfer, piece: PieceHeader): void {
  transfer.previous = piece.number;
}
