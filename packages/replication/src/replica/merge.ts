/**
 * Merges a snapshot of all of a peer's rows into this replica, when exchanging individual versions cannot make the two
 * equal. A merge has three steps:
 *
 * 1. `onPiece` writes the snapshot's pieces, which are requested one at a time.
 * 2. If this replica missed deletions whose tombstones the peer has purged, `sweep` removes the deleted rows.
 * 3. `#finish` records the peer's versions as held.
 *
 * Besides rows, the first piece carries the peer's full state: its versions, and which tombstones it has purged. The
 * state is large, so each later request names the last piece that was written here. The peer may then omit the state:
 *
 *   request { previous: 0 }  ->  piece { number: 7, previous: 0 }, with the full state
 *   request { previous: 7 }  ->  piece { number: 8, previous: 7 }, without the full state
 */
import type { NodeId, Now } from "@patina/base";
import { isSameCursor, NO_CURSOR, type SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.ts";
import type { DatabasePort } from "../ports.ts";
import type { MergeReason } from "../protocol.ts";
import type { EarlyChanges } from "./early-changes.ts";
import { IncomingSnapshot } from "./incoming-snapshot.ts";
import type { PurgeAnnouncement } from "./purge-announcements.ts";
import { event, type ReplicaEffect } from "./replica-effect.ts";

/** The value of `previous` in a request for the full state, and in a piece that has the full state. */
export const NO_PREVIOUS_PIECE = 0;

/**
 * The extra timeout for every 1,000 writers. A piece may list each writer four times. At 4 Mbit/s, those lists take
 * 200 ms per 1,000 writers.
 */
const WAIT_PER_1000_ORIGINS_MS = 200;

/** Asks the caller to run `sweep` once other work has had a turn. */
const SCHEDULE_SWEEP: ReplicaEffect = { kind: "wake", afterMs: 0, timer: { kind: "apply" } };

/** A batch of the peer's rows. `previous` is the `number` of the piece that this piece builds on, or 0 for none. */
export type Piece = SnapshotPiece & { readonly number: number; readonly previous: number };

/** The exchange with one peer. */
interface Transfer {
  readonly peer: NodeId;
  readonly reason: MergeReason;
  /** The monotonic time at which the merge's next step becomes overdue. */
  untilMs: number;
  retries: number;
  /** The value of `previous` for the next request. */
  previous: number;
}

export type Merged = Pick<Transfer, "peer" | "reason"> &
  Readonly<Pick<IncomingSnapshot, "senderAtStart" | "hasRecovered" | "skippedVersions">>;

export interface MergeStep {
  readonly effects: ReplicaEffect[];
  /** Set when the merge has ended. */
  readonly merged?: Merged;
}

export class Merge {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #early: EarlyChanges;
  /** The most writers that any peer has reported. */
  #originCountMax = 0;
  /** Undefined while no merge is running. */
  #transfer: Transfer | undefined;
  /** What has been merged so far. It outlives an interrupted transfer, so that another peer can send the rest. */
  #snapshot: IncomingSnapshot | undefined;

  constructor(database: DatabasePort, config: AgentConfig, early: EarlyChanges) {
    this.#database = database;
    this.#config = config;
    this.#early = early;
  }

  /** Starts a merge by requesting a piece. Does nothing while another merge is running. */
  begin(peer: NodeId, reason: MergeReason, now: Now): ReplicaEffect[] {
    if (this.#transfer !== undefined) return [];
    // Only a catch-up merge may resume from the progress of an interrupted merge.
    if (!isCatchUp(reason)) this.#discardSnapshot();
    this.#transfer = { peer, reason, untilMs: 0, retries: 0, previous: NO_PREVIOUS_PIECE };
    return [
      event({ kind: "merge", state: "begun", peer, reason, removed: 0 }),
      this.#requestPiece(this.#transfer, now),
    ];
  }

  /** Requests the next piece, and sets the transfer's deadline. */
  #requestPiece(transfer: Transfer, now: Now): ReplicaEffect {
    const { peer, previous } = transfer;
    const writerCount = Math.max(this.#originCountMax, this.#database.held.size);
    const extraWaitMs = Math.floor(writerCount / 1000) * WAIT_PER_1000_ORIGINS_MS;
    transfer.untilMs = now.monotonicMs + this.#config.gossip.wantTimeoutMs + extraWaitMs;
    return { kind: "frame", to: peer, frame: { kind: "piece-want", after: this.#cursor, previous } };
  }

  get #cursor(): Uint8Array {
    return this.#snapshot?.cursor ?? NO_CURSOR;
  }

  /** Step 1: merges a piece and requests the next. Throws `store-failed`; the request is then repeated. */
  onPiece(from: NodeId, piece: Piece, senderPurge: PurgeAnnouncement | undefined, now: Now): MergeStep {
    const transfer = this.#transfer;
    if (transfer?.peer !== from || this.isSweeping) return { effects: [] };
    if (!answersLastRequest(piece, transfer, this.#cursor)) return { effects: [] };
    transfer.retries = 0;
    // Writing the piece may still fail, so until it is written, any further request asks for the full state.
    transfer.previous = NO_PREVIOUS_PIECE;

    // A new purge may have erased the tombstone of a row that an earlier piece brought. Nothing would ever delete that
    // row here, so start again.
    if (hasFullState(piece) && this.#snapshot?.isInvalidatedBy(senderPurge) === true) {
      this.#discardSnapshot();
      return { effects: [this.#requestPiece(transfer, now)] };
    }
    this.#snapshot ??= new IncomingSnapshot(this.#database, this.#early, piece);
    const snapshot = this.#snapshot;
    if (hasFullState(piece)) snapshot.noteSenderState(piece.holdings, senderPurge);

    const effects = this.#writeRows(piece, transfer.reason, snapshot, now);
    const isLastPiece = piece.next.length === 0;
    if (isLastPiece) {
      const needsSweep = snapshot.planSweep();
      return needsSweep ? { effects: [...effects, SCHEDULE_SWEEP] } : this.#finish(transfer, snapshot, effects);
    }
    snapshot.cursor = piece.next;
    transfer.previous = piece.number;
    return { effects: [...effects, this.#requestPiece(transfer, now)] };
  }

  #writeRows(piece: Piece, reason: MergeReason, snapshot: IncomingSnapshot, now: Now): ReplicaEffect[] {
    snapshot.markRows(piece);
    const effects = snapshot.writeNewVersions(piece, now);
    // In a repair, rows may be missing even from versions that this replica already holds.
    if (!isCatchUp(reason)) effects.push(...snapshot.rewriteAppliedVersions(piece, now));
    return effects;
  }

  /** Step 2: removes a batch of rows that the snapshot lacks because the peer deleted them. Throws `store-failed`. */
  sweep({ monotonicMs }: Now): MergeStep {
    const transfer = this.#transfer;
    const snapshot = this.#snapshot;
    if (transfer === undefined || snapshot?.missedPurge === undefined) return { effects: [] };
    transfer.untilMs = monotonicMs + this.#config.gossip.wantTimeoutMs; // `onRoundDue` retries after this deadline.
    const { rows, isDone } = snapshot.sweep(snapshot.missedPurge, this.#config.sweepRowsMax);
    // If the last batch has removed rows, report them now, and leave step 3 to the next call.
    if (rows.length > 0) return { effects: [event({ kind: "changed", source: "remote", rows }), SCHEDULE_SWEEP] };
    return isDone ? this.#finish(transfer, snapshot, []) : { effects: [SCHEDULE_SWEEP] };
  }

  /**
   * Step 3: records the peer's versions as held, and ends the merge. This step comes last, so that after an
   * interruption the versions still count as missing, and cause another merge.
   */
  #finish({ peer, reason }: Transfer, snapshot: IncomingSnapshot, effects: ReplicaEffect[]): MergeStep {
    const { skippedVersions, senderAtStart, hasRecovered, removed } = snapshot;
    snapshot.recordVersions();
    this.#transfer = undefined;
    this.#discardSnapshot();
    return {
      effects: [...effects, event({ kind: "merge", state: "done", peer, reason, removed })],
      merged: { peer, reason, senderAtStart, hasRecovered, skippedVersions },
    };
  }

  /** The reason for the running merge. Undefined if no merge is running. */
  get reason(): MergeReason | undefined {
    return this.#transfer?.reason;
  }

  /**
   * Whether step 2 is running. Remote changes must wait meanwhile. Otherwise another outdated replica could send a
   * deleted row into a part of the table that has already been swept, and the row would survive.
   */
  get isSweeping(): boolean {
    return this.#snapshot?.missedPurge !== undefined;
  }

  // Timeouts and interruptions.

  /** Records how many writers a peer has reported, because the timeout grows with their number. */
  noteWriterCount(count: number): void {
    this.#originCountMax = Math.max(this.#originCountMax, count);
  }

  /** Discards the progress of an interrupted merge, because this replica has caught up in another way. */
  dropInterrupted(): void {
    if (this.#transfer === undefined && this.#snapshot !== undefined) this.#discardSnapshot();
  }

  /**
   * Abandons the transfer from this peer, but keeps its progress. A sweep continues, as it no longer needs the peer.
   */
  forgetPeer(peer: NodeId): void {
    if (this.#transfer?.peer === peer && !this.isSweeping) this.#transfer = undefined;
  }

  /** Requests an overdue piece again, or gives up on the peer. Also resumes a sweep that found the database busy. */
  onRoundDue(now: Now): ReplicaEffect[] {
    const transfer = this.#transfer;
    if (transfer === undefined || transfer.untilMs > now.monotonicMs) return [];
    if (this.isSweeping) return [SCHEDULE_SWEEP];
    if (transfer.retries++ < this.#config.mergeRetriesMax) return [this.#requestPiece(transfer, now)];
    this.#transfer = undefined;
    return [];
  }

  #discardSnapshot(): void {
    this.#snapshot = undefined;
    this.#database.merges.reset();
  }
}

/**
 * Whether the merge is a catch-up: this replica lacks very many versions (`behind`), or has missed a purged deletion
 * (`outdated`). Any other merge is a repair, which looks for rows that are missing from versions already held here.
 */
function isCatchUp(reason: MergeReason): boolean {
  return reason === "behind" || reason === "outdated";
}

function hasFullState(piece: Piece): boolean {
  return piece.previous === NO_PREVIOUS_PIECE;
}

/** Whether the piece responds to the latest request. A second response to a repeated request does not. */
function answersLastRequest(piece: Piece, transfer: Transfer, requestedCursor: Uint8Array): boolean {
  if (!isSameCursor(piece.after, requestedCursor)) return false;
  return hasFullState(piece) || piece.previous === transfer.previous;
}
