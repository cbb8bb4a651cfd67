/**
 * Reads a snapshot of all of a peer's rows, piece by piece, and merges it into this replica. This is needed when
 * exchanging individual transactions (versions) cannot make two replicas equal (design decision 7). There are four
 * reasons:
 *
 *   behind        so many versions are missing that the current rows are smaller than their history
 *   outdated      this replica missed a deletion, and the peer has forgotten it (purged its tombstone)
 *   lost-writer   this replica depends on versions that will never arrive (`lost-writer-repair.ts`)
 *   differing     both hold the same versions, but have different rows
 *
 *   read all pieces ──► if outdated, remove the rows that the peer deleted (the sweep) ──► record the peer's versions
 *
 * Only an outdated replica removes rows, and only after the last piece. The peer's versions are recorded as held last,
 * so a merge that is interrupted at any point is simply found to be necessary again.
 */
import {
  type Change,
  coversHeads,
  type PurgeRecord,
  type Heads,
  heldVersions,
  type Holdings,
  type NodeId,
  type Now,
  type OriginId,
  Ranges,
} from "@patina/base";
import { isSameCursor, NO_CURSOR, type SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import type { MergeReason } from "../protocol.js";
import type { EarlyChanges } from "./early-changes.js";
import { type PurgeAnnouncement, isOutdated } from "./purge-announcements.js";
import { isApplied } from "./held.js";
import { event, type ReplicaEffect } from "./replica-effect.js";

type Versions = ReadonlyMap<OriginId, Ranges>;

/** The state of a merge so far. A `behind` or `outdated` merge resumes from it after an interruption, with any peer. */
interface Progress {
  /** The cursor from which to request the next piece. */
  after: Uint8Array;
  /** The sender's state when the first piece was read. */
  readonly first: Pick<SnapshotPiece, "holdings" | "dependencies">;
  /** The versions that the senders of all pieces held. */
  held: Versions;
  /** The holdings of the last piece that had any. */
  senderHoldings: Holdings;
  /**
   * The versions with skipped rows, whose timestamp was too far ahead or which a table rejected. They arrive later
   * through normal replication.
   */
  readonly unjoined: Map<OriginId, Ranges>;
  /** What the sender has announced about its purged tombstones. */
  announced: PurgeAnnouncement | undefined;
  /** Whether the merge has brought rows that were missing although their versions were held. */
  hasRecovered: boolean;
  /** How many rows the sweep has removed. */
  removed: number;
  /** The peer's record of purged tombstones. It is set after the last piece if this replica is outdated. */
  forgetting: PurgeRecord | undefined;
}

/** The transfer from one peer that is currently under way. */
interface Transfer {
  readonly peer: NodeId;
  readonly reason: MergeReason;
  /** The monotonic time at which the requested piece, or the next step of the sweep, becomes overdue. */
  untilMs: number;
  retries: number;
  /** The number of the last piece that was merged, or 0. */
  previous: number;
}

/**
 * A numbered piece of a snapshot. If `previous` is 0, the piece comes with the sender's full state: its holdings and
 * its purge announcement. Otherwise it continues the piece with that number, whose state still applies.
 */
export type Piece = SnapshotPiece & { readonly number: number; readonly previous: number };

export type Merged = Pick<Transfer, "peer" | "reason"> & Pick<Progress, "first" | "hasRecovered" | "unjoined">;

export interface MergeStep {
  readonly effects: ReplicaEffect[];
  /** Set when the merge has ended. */
  readonly merged?: Merged;
}

/** Extra timeout for large pieces. A piece may list every origin four times, which takes this long at 4 Mbit/s. */
const WAIT_PER_1000_ORIGINS_MS = 200;

/**
 * A catch-up merge skips the rows of versions that are already held. Only the other two reasons suggest that such rows
 * may be missing.
 */
const isCatchUp = (reason: MergeReason): boolean => reason === "behind" || reason === "outdated";

export class Merge {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #early: EarlyChanges;
  #transfer: Transfer | undefined;
  #progress: Progress | undefined;
  /** The most origins that a peer has reported. */
  #originCountMax = 0;

  constructor(database: DatabasePort, config: AgentConfig, early: EarlyChanges) {
    this.#database = database;
    this.#config = config;
    this.#early = early;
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
    return this.#progress?.forgetting !== undefined;
  }

  noteOrigins(count: number): void {
    this.#originCountMax = Math.max(this.#originCountMax, count);
  }

  /** Does nothing while another merge is under way. */
  begin(peer: NodeId, reason: MergeReason, now: Now): ReplicaEffect[] {
    if (this.#transfer !== undefined) return [];
    // Only a catch-up merge may resume from the progress of an interrupted merge.
    if (!isCatchUp(reason)) this.#reset();
    this.#transfer = { peer, reason, untilMs: 0, retries: 0, previous: 0 };
    return [
      event({ kind: "merge", state: "begun", peer, reason, removed: 0 }),
      this.#requestPiece(this.#transfer, now),
    ];
  }

  /** Discards the progress of an interrupted merge, because this replica has caught up in another way. */
  dropInterrupted(): void {
    if (this.#transfer === undefined && this.#progress !== undefined) this.#reset();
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

  /** Merges a piece and requests the next. Throws `store-failed`; the request is then repeated. */
  onPiece(from: NodeId, piece: Piece, announcedNow: PurgeAnnouncement | undefined, now: Now): MergeStep {
    const transfer = this.#transfer;
    // Ignore any piece but the one that was last requested, such as a second response to a repeated request.
    const isAwaited = !this.isSweeping && isSameCursor(piece.after, this.#progress?.after ?? NO_CURSOR);
    if (transfer?.peer !== from || !isAwaited) return { effects: [] };
    const isContinuation = piece.previous > 0;
    if (isContinuation && piece.previous !== transfer.previous) return { effects: [] };
    const announced = isContinuation ? this.#progress?.announced : announcedNow;
    transfer.retries = 0;
    transfer.previous = 0; // If this piece fails, the next one must repeat the sender's full state.
    if (this.#progress !== undefined && !isContinuation && hasForgottenMore(announced, this.#progress.announced)) {
      this.#reset();
      return { effects: [this.#requestPiece(transfer, now)] };
    }
    const progress = (this.#progress ??= initialProgress(piece));
    progress.announced = announced;
    if (!isContinuation) {
      progress.held = intersect(progress.held, piece.holdings);
      progress.senderHoldings = piece.holdings;
    }
    // If the sender has purged tombstones, a sweep may follow. Marking these rows protects them from it.
    if (announced !== undefined) this.#database.merges.mark(piece.changes);
    const effects = this.#mergePiece(transfer, progress, piece, now);
    // Only the last piece has an empty cursor.
    if (piece.next.length > 0) {
      progress.after = piece.next;
      transfer.previous = piece.number;
      return { effects: [...effects, this.#requestPiece(transfer, now)] };
    }
    // Setting `forgetting` starts the sweep.
    progress.forgetting = this.#missedPurgeRecord(progress);
    return this.isSweeping ? { effects: [...effects, SWEEP_NEXT] } : this.#finish(transfer, progress, effects);
  }

  /**
   * Removes the next batch of rows that the peer has deleted. A row counts as deleted if the snapshot lacks it although
   * the peer held its version in full (`settled`). Rows written after a fork are kept, because the peer may never have
   * had them. Throws `store-failed`.
   */
  sweep({ monotonicMs }: Now): MergeStep {
    const transfer = this.#transfer;
    const progress = this.#progress;
    if (transfer === undefined || progress?.forgetting === undefined) return { effects: [] };
    transfer.untilMs = monotonicMs + this.#config.gossip.wantTimeoutMs;
    const { settled, horizon } = progress.forgetting;
    const { forks } = this.#database.lineage;
    const versions = new Map<OriginId, Ranges>();
    for (const [origin, held] of progress.held) {
      const lastSweptVersion = Math.min(settled.get(origin) ?? 0, forks.get(origin) ?? Infinity);
      versions.set(origin, held.intersect(Ranges.of(1, lastSweptVersion)));
    }
    const { rows, isDone } = this.#database.merges.sweep(versions, horizon, this.#config.sweepRowsMax);
    progress.removed += rows.length;
    if (isDone && rows.length === 0) return this.#finish(transfer, progress, []);
    return {
      effects: rows.length > 0 ? [event({ kind: "changed", source: "remote", rows }), SWEEP_NEXT] : [SWEEP_NEXT],
    };
  }

  /**
   * Merges the rows of a piece: first those of new versions and then, unless this is a catch-up merge, those of
   * versions that were already applied. If the second step changes the digest, it has recovered missing rows.
   */
  #mergePiece({ reason }: Transfer, progress: Progress, piece: SnapshotPiece, now: Now): ReplicaEffect[] {
    const database = this.#database;
    const isHeld = (change: Change): boolean => isApplied(database, change);
    const effects = this.#mergeRows(
      progress,
      piece.changes.filter((it) => !isHeld(it)),
      piece.dependencies,
      now,
    );
    if (isCatchUp(reason)) return effects;
    // An outdated peer may still have rows that were deleted here, so skip its rows of versions that are settled here.
    const isPeerOutdated = isOutdated(
      progress.senderHoldings,
      progress.announced?.heads ?? new Map(),
      database.deletions.forgotten(),
    );
    const settled: Heads = isPeerOutdated ? database.deletions.settled() : new Map();
    const heldChanges = piece.changes.filter((it) => isHeld(it) && it.version > (settled.get(it.origin) ?? 0));
    const digestBefore = database.digest();
    effects.push(...this.#mergeRows(progress, heldChanges, new Map(), now));
    progress.hasRecovered ||= database.digest() !== digestBefore;
    return effects;
  }

  /**
   * Writes the changes to the database. Those that are too far in the future or are rejected are added to `unjoined`.
   */
  #mergeRows({ unjoined }: Progress, changes: readonly Change[], dependencies: Heads, now: Now): ReplicaEffect[] {
    const latest = this.#early.latestAccepted(now, this.#database.highWater());
    const { rows, quarantined, conflicts } = this.#database.join(
      changes.filter(({ hlc }) => hlc <= latest),
      dependencies,
    );
    for (const { origin, version } of [
      ...changes.filter(({ hlc }) => hlc > latest),
      ...quarantined.map(({ change }) => change),
    ]) {
      unjoined.set(origin, Ranges.of(version, version).union(unjoined.get(origin) ?? Ranges.empty));
    }
    return [...conflicts.map(event), ...(rows.length > 0 ? [event({ kind: "changed", source: "remote", rows })] : [])];
  }

  /** Returns the peer's record of purged tombstones, if this replica has missed one of those deletions. */
  #missedPurgeRecord({ announced, held }: Progress): PurgeRecord | undefined {
    if (announced === undefined) return undefined;
    const database = this.#database;
    const lastHeldVersions = new Map([...held].map(([origin, { spans }]) => [origin, spans.at(-1)?.[1] ?? 0]));
    // Earlier releases, which send no `settled`, keep purging during a snapshot. Count only what all pieces covered.
    const heads = new Map(
      [...announced.heads].map(([origin, version]) => [
        origin,
        announced.settled ? version : Math.min(version, lastHeldVersions.get(origin) ?? 0),
      ]),
    );
    if (!isOutdated(database.held, database.deletions.forgotten(), heads)) return undefined;
    return {
      heads,
      horizon: announced.horizon ?? database.highWater(),
      settled: announced.settled ?? lastHeldVersions,
    };
  }

  /** Records the peer's versions as held, except for skipped ones and this database's own, and ends the merge. */
  #finish({ peer, reason }: Transfer, progress: Progress, effects: ReplicaEffect[]): MergeStep {
    const { unjoined, first, hasRecovered, removed } = progress;
    const held = new Map(
      [...progress.held].map(([origin, versions]) => [origin, versions.subtract(unjoined.get(origin) ?? Ranges.empty)]),
    );
    held.delete(this.#database.origin);
    this.#database.merges.finish(held, progress.forgetting);
    this.#transfer = undefined;
    this.#reset();
    return {
      effects: [...effects, event({ kind: "merge", state: "done", peer, reason, removed })],
      merged: { peer, reason, first, hasRecovered, unjoined },
    };
  }

  #reset(): void {
    this.#progress = undefined;
    this.#database.merges.reset();
  }

  #requestPiece(transfer: Transfer, now: Now): ReplicaEffect {
    const { peer: to, previous } = transfer;
    const origins = Math.max(this.#originCountMax, this.#database.held.size);
    transfer.untilMs =
      now.monotonicMs + this.#config.gossip.wantTimeoutMs + Math.floor(origins / 1000) * WAIT_PER_1000_ORIGINS_MS;
    const after = this.#progress?.after ?? NO_CURSOR;
    return { kind: "frame", to, frame: { kind: "piece-want", after, previous } };
  }
}

/** The timer that makes `RemoteChanges` call `sweep` again. */
const SWEEP_NEXT: ReplicaEffect = { kind: "wake", afterMs: 0, timer: { kind: "apply" } };

function initialProgress({ holdings, dependencies }: SnapshotPiece): Progress {
  return {
    after: NO_CURSOR,
    first: { holdings, dependencies },
    held: new Map([...holdings].map(([origin, holding]) => [origin, heldVersions(holding)])),
    senderHoldings: holdings,
    unjoined: new Map(),
    announced: undefined,
    hasRecovered: false,
    removed: 0,
    forgetting: undefined,
  };
}

/**
 * Whether the sender has purged more tombstones since the earlier pieces. The merge must then restart, because those
 * pieces may contain rows that have since been deleted, and no later piece would bring their tombstones.
 */
function hasForgottenMore(current: PurgeAnnouncement | undefined, before: PurgeAnnouncement | undefined): boolean {
  if (current === undefined) return false;
  return before === undefined || !coversHeads(before.settled ?? new Map(), current.settled ?? new Map());
}

function intersect(before: Versions, holdings: Holdings): Versions {
  const held = new Map<OriginId, Ranges>();
  for (const [origin, holding] of holdings) {
    const both = heldVersions(holding).intersect(before.get(origin) ?? Ranges.empty);
    if (!both.isEmpty) held.set(origin, both);
  }
  return held;
}
