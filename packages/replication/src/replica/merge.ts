/**
 * Merges a snapshot of all of a peer's rows into this replica, when exchanging individual transactions (versions)
 * cannot make the two equal (design decision 7). A merge has three steps:
 *
 * 1. `onPiece` writes the snapshot's pieces, which are requested one at a time.
 * 2. If this replica missed deletions whose tombstones the peer has purged, `sweep` removes the deleted rows.
 * 3. `#finish` records the peer's versions as held.
 */
import type { NodeId, Now } from "@patina/base";
import { NO_CURSOR, type SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import type { MergeReason } from "../protocol.js";
import type { EarlyChanges } from "./early-changes.js";
import { IncomingSnapshot } from "./incoming-snapshot.js";
import type { MergeProgress } from "./merge-progress.js";
import {
  answersLastRequest,
  hasFullState,
  newTransfer,
  noteReceived,
  noteWritten,
  PieceRequests,
  type Transfer,
} from "./piece-requests.js";
import { PieceWriter } from "./piece-writer.js";
import type { PurgeAnnouncement } from "./purge-announcements.js";
import { event, type ReplicaEffect } from "./replica-effect.js";

/** A batch of the peer's rows. `previous` is the `number` of the piece that this piece builds on, or 0 for none. */
export type Piece = SnapshotPiece & { readonly number: number; readonly previous: number };

/** Asks the caller to run `sweep` once other work has had a turn. */
const SCHEDULE_SWEEP: ReplicaEffect = { kind: "wake", afterMs: 0, timer: { kind: "apply" } };

export interface Merged extends Pick<Transfer, "peer" | "reason"> {
  /** The versions that the peer held, and those that it needed, when it sent the first piece. */
  readonly first: MergeProgress["first"];
  /** Whether the merge brought rows that were missing although their versions were held. */
  readonly hasRecovered: boolean;
  /** The versions with rows that could not be written, and that will arrive through normal replication. */
  readonly skippedVersions: MergeProgress["skippedVersions"];
}

export interface MergeStep {
  /** The messages, events and timers that the caller has to carry out. */
  readonly effects: ReplicaEffect[];
  /** Set when the merge has ended. */
  readonly merged?: Merged;
}

/**
 * Whether the merge is a catch-up: this replica lacks very many versions (`behind`), or has missed a purged deletion
 * (`outdated`). Any other merge is a repair, which looks for rows that are missing from versions already held here.
 */
const isCatchUp = (reason: MergeReason): boolean => reason === "behind" || reason === "outdated";

export class Merge {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #writer: PieceWriter;
  readonly #pieceRequests: PieceRequests;
  /** The exchange with the current peer, including its deadline and retries. Undefined while no merge is running. */
  #transfer: Transfer | undefined;
  /** What has been merged so far. It outlives an interrupted transfer, so that another peer can send the rest. */
  #snapshot: IncomingSnapshot | undefined;

  constructor(database: DatabasePort, config: AgentConfig, futureDatedChanges: EarlyChanges) {
    this.#database = database;
    this.#config = config;
    this.#writer = new PieceWriter(database, futureDatedChanges);
    this.#pieceRequests = new PieceRequests(database, config);
  }

  /** Starts a merge by requesting a piece. Does nothing while another merge is running. */
  begin(peer: NodeId, reason: MergeReason, now: Now): ReplicaEffect[] {
    if (this.#transfer !== undefined) return [];
    // Only a catch-up merge may resume from the progress of an interrupted merge.
    if (!isCatchUp(reason)) this.#discardSnapshot();
    this.#transfer = newTransfer(peer, reason);
    return [
      event({ kind: "merge", state: "begun", peer, reason, removed: 0 }),
      this.#requestPiece(this.#transfer, now),
    ];
  }

  #requestPiece(transfer: Transfer, now: Now): ReplicaEffect {
    return this.#pieceRequests.request(transfer, this.#cursor, now);
  }

  get #cursor(): Uint8Array {
    return this.#snapshot?.cursor ?? NO_CURSOR;
  }

  /** Step 1: merges a piece and requests the next. Throws `store-failed`; the request is then repeated. */
  onPiece(from: NodeId, piece: Piece, senderPurge: PurgeAnnouncement | undefined, now: Now): MergeStep {
    const transfer = this.#transfer;
    if (transfer?.peer !== from || this.isSweeping) return { effects: [] };
    if (!answersLastRequest(piece, transfer, this.#cursor)) return { effects: [] };
    noteReceived(transfer); // Resets the count of retries.

    // Some pieces, such as the first, also carry the peer's full state: its versions, and which tombstones it has
    // purged. A new purge may have erased the tombstone of a row that an earlier piece brought. Nothing would ever
    // delete that row here, so start again.
    if (hasFullState(piece) && this.#snapshot?.isInvalidatedBy(senderPurge) === true) {
      this.#discardSnapshot();
      return { effects: [this.#requestPiece(transfer, now)] };
    }
    this.#snapshot ??= new IncomingSnapshot(this.#database, piece);
    const snapshot = this.#snapshot;
    if (hasFullState(piece)) snapshot.progress.noteSenderState(piece.holdings, senderPurge);

    const effects = this.#writeRows(piece, transfer.reason, snapshot, now);
    const isLastPiece = piece.next.length === 0;
    if (isLastPiece) {
      const needsSweep = snapshot.planSweep();
      return needsSweep ? { effects: [...effects, SCHEDULE_SWEEP] } : this.#finish(transfer, snapshot, effects);
    }
    snapshot.cursor = piece.next;
    noteWritten(transfer, piece); // The next piece need not repeat the peer's state.
    return { effects: [...effects, this.#requestPiece(transfer, now)] };
  }

  #writeRows(piece: Piece, reason: MergeReason, snapshot: IncomingSnapshot, now: Now): ReplicaEffect[] {
    snapshot.markRows(piece); // Remembers that the peer has these rows, so that step 2 does not remove them.
    const effects = this.#writer.writeNewVersions(piece, snapshot.progress, now);
    // In a repair, rows may be missing even from versions that this replica already holds.
    if (!isCatchUp(reason)) effects.push(...this.#writer.rewriteAppliedVersions(piece, snapshot.progress, now));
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
    const { skippedVersions, first, hasRecovered, removed } = snapshot.progress;
    snapshot.recordVersions();
    this.#transfer = undefined;
    this.#discardSnapshot();
    return {
      effects: [...effects, event({ kind: "merge", state: "done", peer, reason, removed })],
      merged: { peer, reason, first, hasRecovered, skippedVersions },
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
    return this.#snapshot?.missedPurge !== undefined; // `planSweep` sets this field if a sweep is needed.
  }

  // Timeouts and interruptions.

  /** Records how many writers a peer has reported, because the timeout grows with their number. */
  noteWriterCount(count: number): void {
    this.#pieceRequests.noteWriterCount(count);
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
