/**
 * Merges a snapshot of all of a peer's rows into this replica, when exchanging individual transactions (versions)
 * cannot make the two equal (design decision 7). A merge has three steps:
 *
 * 1. `onPiece` writes the snapshot's pieces, which are requested one at a time.
 * 2. If this replica missed deletions whose tombstones the peer has purged, `sweep` removes the deleted rows.
 * 3. `#finish` records the peer's versions as held. This comes last, so that an interrupted merge is simply found to be
 *    necessary again.
 */
import type { NodeId, Now } from "@patina/base";
import { isSameCursor, NO_CURSOR, type SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import type { MergeReason } from "../protocol.js";
import type { EarlyChanges } from "./early-changes.js";
import { MergeProgress } from "./merge-progress.js";
import { PieceWriter } from "./piece-writer.js";
import type { PurgeAnnouncement } from "./purge-announcements.js";
import { event, type ReplicaEffect } from "./replica-effect.js";
import { findMissedPurge, sweepableVersions } from "./sweep-scope.js";

/**
 * A numbered piece of a snapshot. The first piece also has the sender's full state: which versions it holds, and which
 * tombstones it has purged. A later piece can omit that state, and name the `previous` piece instead.
 */
export type Piece = SnapshotPiece & { readonly number: number; readonly previous: number };

/** Used in place of a `previous` piece: a request then asks for the sender's full state, and a piece includes it. */
const WITH_FULL_STATE = 0;

/** The timer that makes `RemoteChanges` call `sweep` again. */
const SWEEP_NEXT: ReplicaEffect = { kind: "wake", afterMs: 0, timer: { kind: "apply" } };

/** The transfer from one peer that is currently under way. */
interface Transfer {
  readonly peer: NodeId;
  readonly reason: MergeReason;
  /** The monotonic time at which the requested piece, or the next step of the sweep, becomes overdue. */
  untilMs: number;
  retries: number;
  /** What the next request names: the number of the last merged piece, or `WITH_FULL_STATE`. */
  previous: number;
}

export interface Merged extends Pick<Transfer, "peer" | "reason"> {
  /** The peer's state when the first piece was read. */
  readonly first: MergeProgress["first"];
  /** Whether the merge brought rows that were missing although their versions were held. */
  readonly hasRecovered: boolean;
  /** The versions with rows that could not be written, and that will arrive through normal replication. */
  readonly skippedVersions: MergeProgress["skippedVersions"];
}

export interface MergeStep {
  readonly effects: ReplicaEffect[];
  /** Set when the merge has ended. */
  readonly merged?: Merged;
}

/**
 * Extra timeout for large pieces. A piece may list every origin (database that has ever written) four times, which
 * takes this long at 4 Mbit/s.
 */
const WAIT_PER_1000_ORIGINS_MS = 200;

/**
 * A replica catches up if it lacks so many versions that the snapshot is smaller (`behind`), or if it missed a purged
 * deletion (`outdated`). Any other merge is a repair: two replicas have the same versions but different rows, or this
 * one depends on versions that will never arrive.
 */
const isCatchUp = (reason: MergeReason): boolean => reason === "behind" || reason === "outdated";

export class Merge {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #writer: PieceWriter;
  /** Undefined while no merge is running. */
  #transfer: Transfer | undefined;
  /** How far the snapshot has been merged. It outlives an interrupted transfer, so that any peer can continue it. */
  #progress: MergeProgress | undefined;
  /** The most origins that a peer has reported. */
  #originCountMax = 0;

  constructor(database: DatabasePort, config: AgentConfig, futureDatedChanges: EarlyChanges) {
    this.#database = database;
    this.#config = config;
    this.#writer = new PieceWriter(database, futureDatedChanges);
  }

  /** Undefined unless a merge is under way. */
  get reason(): MergeReason | undefined {
    return this.#transfer?.reason;
  }

  /**
   * Whether deleted rows are being removed. Remote changes must wait meanwhile, because another outdated replica could
   * send a deleted row again after the sweep has passed it.
   */
  get isSweeping(): boolean {
    return this.#progress?.missedPurge !== undefined;
  }

  noteOrigins(count: number): void {
    this.#originCountMax = Math.max(this.#originCountMax, count);
  }

  /** Does nothing while another merge is under way. */
  begin(peer: NodeId, reason: MergeReason, now: Now): ReplicaEffect[] {
    if (this.#transfer !== undefined) return [];
    // Only a catch-up merge may resume from the progress of an interrupted merge.
    if (!isCatchUp(reason)) this.#discardProgress();
    this.#transfer = { peer, reason, untilMs: 0, retries: 0, previous: WITH_FULL_STATE };
    return [
      event({ kind: "merge", state: "begun", peer, reason, removed: 0 }),
      this.#requestPiece(this.#transfer, now),
    ];
  }

  #requestPiece(transfer: Transfer, now: Now): ReplicaEffect {
    const { peer: to, previous } = transfer;
    const origins = Math.max(this.#originCountMax, this.#database.held.size);
    const extraWaitMs = Math.floor(origins / 1000) * WAIT_PER_1000_ORIGINS_MS;
    transfer.untilMs = now.monotonicMs + this.#config.gossip.wantTimeoutMs + extraWaitMs;
    const after = this.#progress?.cursor ?? NO_CURSOR;
    return { kind: "frame", to, frame: { kind: "piece-want", after, previous } };
  }

  /** Merges a piece and requests the next. Throws `store-failed`; the request is then repeated. */
  onPiece(from: NodeId, piece: Piece, senderPurge: PurgeAnnouncement | undefined, now: Now): MergeStep {
    const transfer = this.#transfer;
    if (transfer?.peer !== from || !this.#isAwaited(piece, transfer)) return { effects: [] };
    transfer.retries = 0;
    transfer.previous = WITH_FULL_STATE; // This stays unless the piece is written successfully below.

    const hasFullState = piece.previous === WITH_FULL_STATE;
    // If the sender has purged more tombstones, rows from earlier pieces may have been deleted since. Start again.
    if (hasFullState && this.#progress?.isInvalidatedBy(senderPurge) === true) {
      this.#discardProgress();
      return { effects: [this.#requestPiece(transfer, now)] };
    }
    this.#progress ??= new MergeProgress(piece);
    const progress = this.#progress;
    if (hasFullState) progress.noteSenderState(piece.holdings, senderPurge);

    const effects = this.#writeRows(piece, transfer.reason, progress, now);
    const { next: nextCursor } = piece;
    const isLastPiece = nextCursor.length === 0;
    if (isLastPiece) return this.#afterLastPiece(transfer, progress, effects);
    progress.cursor = nextCursor;
    transfer.previous = piece.number;
    return { effects: [...effects, this.#requestPiece(transfer, now)] };
  }

  /** False for any piece but the one that was last requested, such as a second response to a repeated request. */
  #isAwaited(piece: Piece, transfer: Transfer): boolean {
    if (this.isSweeping || !isSameCursor(piece.after, this.#progress?.cursor ?? NO_CURSOR)) return false;
    return piece.previous === WITH_FULL_STATE || piece.previous === transfer.previous;
  }

  #writeRows(piece: Piece, reason: MergeReason, progress: MergeProgress, now: Now): ReplicaEffect[] {
    // If the sender has purged tombstones, a sweep may follow. Marking these rows protects them from it.
    if (progress.senderPurge !== undefined) this.#database.merges.mark(piece.changes);
    const effects = this.#writer.writeNewVersions(piece, progress, now);
    // In a repair, rows may be missing even from versions that this replica already holds.
    if (!isCatchUp(reason)) effects.push(...this.#writer.rewriteAppliedVersions(piece, progress, now));
    return effects;
  }

  /** Starts the sweep if the peer has purged deletions that never arrived here, and otherwise ends the merge. */
  #afterLastPiece(transfer: Transfer, progress: MergeProgress, effects: ReplicaEffect[]): MergeStep {
    progress.missedPurge = findMissedPurge(this.#database, progress);
    if (progress.missedPurge === undefined) return this.#finish(transfer, progress, effects);
    return { effects: [...effects, SWEEP_NEXT] };
  }

  /** Removes the next batch of rows that the snapshot lacks because the peer deleted them. Throws `store-failed`. */
  sweep({ monotonicMs }: Now): MergeStep {
    const transfer = this.#transfer;
    const progress = this.#progress;
    if (transfer === undefined || progress?.missedPurge === undefined) return { effects: [] };
    transfer.untilMs = monotonicMs + this.#config.gossip.wantTimeoutMs;
    // The peer can only have deleted a row that it once had, and that is no newer than its last purged deletion.
    const { settled: peerVersionsAtPurge, horizon: newestPurgedTimestamp } = progress.missedPurge;
    const versions = sweepableVersions(progress, peerVersionsAtPurge, this.#database.lineage.forks);
    const { rows, isDone } = this.#database.merges.sweep(versions, newestPurgedTimestamp, this.#config.sweepRowsMax);
    progress.removed += rows.length;
    if (rows.length > 0) return { effects: [event({ kind: "changed", source: "remote", rows }), SWEEP_NEXT] };
    return isDone ? this.#finish(transfer, progress, []) : { effects: [SWEEP_NEXT] };
  }

  /** Records the merged versions as held, except for this database's own, and ends the merge. */
  #finish({ peer, reason }: Transfer, progress: MergeProgress, effects: ReplicaEffect[]): MergeStep {
    const { skippedVersions, first, hasRecovered, removed } = progress;
    const versions = progress.mergedVersions();
    versions.delete(this.#database.origin);
    this.#database.merges.finish(versions, progress.missedPurge);
    this.#transfer = undefined;
    this.#discardProgress();
    return {
      effects: [...effects, event({ kind: "merge", state: "done", peer, reason, removed })],
      merged: { peer, reason, first, hasRecovered, skippedVersions },
    };
  }

  // Timeouts and interruptions.

  /** Discards the progress of an interrupted merge, because this replica has caught up in another way. */
  dropInterrupted(): void {
    if (this.#transfer === undefined && this.#progress !== undefined) this.#discardProgress();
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
    if (this.isSweeping) return [SWEEP_NEXT];
    if (transfer.retries++ < this.#config.mergeRetriesMax) return [this.#requestPiece(transfer, now)];
    this.#transfer = undefined;
    return [];
  }

  #discardProgress(): void {
    this.#progress = undefined;
    this.#database.merges.reset();
  }
}
