/**
 * Queues the changes that arrive from other members until the database can apply them. Each writer (origin) numbers its
 * changes as versions, and they are applied in that order, so a reader never sees a later write without the earlier
 * ones. For example, if the database holds versions 1–4 and version 6 arrives, it is parked until version 5 arrives.
 *
 * Replication adds changes with `offer`, and removes them in batches, called slices, with `takeReady`. Within a slice,
 * origins take turns of a few kilobytes, so a heavy writer delays only its own changes. The parameter `holdings` always
 * says which versions the database has: for each origin, all up to its `head`, except for its `gaps`.
 *
 * If the inbox is full, it drops versions, and the periodic comparison with peers (anti-entropy) fetches them again.
 */
import {
  type Change,
  heldVersions,
  type Hlc,
  type Holding,
  type HoldingLookup,
  NO_HOLDING,
  type OriginId,
  Ranges,
} from "@patina/base";
import { BufferPool } from "./buffer-pool.js";
import type { GossipConfig } from "./config.js";
import type { OriginRanges } from "./frame.js";
import { type Arrival, ReorderBuffer, type SliceRoom, type Turn } from "./reorder-buffer.js";

/** One slice of changes that are ready to be applied. */
export interface Ready {
  readonly arrivals: Arrival[];
  /** More versions are ready, so the caller should take another slice. */
  readonly more: boolean;
  /** Changes that block their origin because their timestamp is too far in the future. */
  readonly early: readonly Change[];
}

/**
 * Which origins a slice serves. While a timer works through one writer's backlog, other writers' new changes should not
 * wait for it. They get an extra `fresh` slice, which serves only the origins that have not had a turn yet.
 */
export type SliceScope = "all" | "fresh";

/** An origin's buffer, with the range of versions (`next` to `last`) that may be applied next. */
interface OriginQueue {
  readonly buffer: ReorderBuffer;
  readonly next: number;
  readonly last: number;
}

export class Inbox {
  readonly #config: GossipConfig;
  /** Has one buffer per origin. Buffers are changed only through the pool, which limits their total size. */
  readonly #pool: BufferPool;
  /** Number of slices taken so far with scope `all`. */
  #slices = 0;

  constructor(config: GossipConfig) {
    this.#config = config;
    this.#pool = new BufferPool(config);
  }

  /** How many changes and ranges of empty versions were dropped because the inbox was full. */
  get droppedCount(): number {
    return this.#pool.droppedCount;
  }

  get parkedBytes(): number {
    return this.#pool.bytes;
  }

  /** Adds a change. The caller has checked that it is not held yet. */
  offer(change: Change, holdings: HoldingLookup): void {
    const buffer = this.#bufferFor(change.origin);
    if (buffer.has(change.version)) return;
    const next = nextVersion(holdings.get(change.origin) ?? NO_HOLDING);
    this.#pool.addChange(buffer, change, next);
  }

  /** Adds empty versions: their rows have all been overwritten, so only their numbers need to be recorded. */
  offerEmpty({ origin, versions }: OriginRanges, holdings: HoldingLookup): void {
    const next = nextVersion(holdings.get(origin) ?? NO_HOLDING);
    this.#pool.addEmpties(this.#bufferFor(origin), versions, next);
  }

  /** The buffered versions of an origin. */
  parkedVersions(origin: OriginId): Ranges {
    return this.#pool.buffers.get(origin)?.versions ?? Ranges.empty;
  }

  /** Drops the buffered versions of every origin for which `isGone` is true, except those that `except` returns. */
  drop(isGone: (origin: OriginId) => boolean, except: (origin: OriginId) => Ranges): void {
    for (const [origin, buffer] of this.#pool.buffers) {
      if (isGone(origin)) this.#pool.update(buffer, () => buffer.keep(except(origin)));
    }
  }

  /**
   * Removes and returns the changes that can be applied now, in order per origin. If an origin's next change has a
   * timestamp after `latest`, its clock is ahead, and only that origin waits. A slice holds at most `bytesMax`,
   * or a single larger change.
   */
  takeReady(holdings: HoldingLookup, bytesMax: number, latest: Hlc, scope: SliceScope = "all"): Ready {
    // A `fresh` slice does not affect the other origins' turns, so it is not counted.
    if (scope === "all") this.#slices++;
    const arrivals: Arrival[] = [];
    const early: Change[] = [];
    let bytes = 0;
    let more = false;
    let waiting = this.#queuesInTurnOrder(holdings, scope);
    // Each pass gives every waiting origin one turn.
    while (waiting.length > 0) {
      const nextTurns: OriginQueue[] = [];
      for (const queue of waiting) {
        // This runs even when the slice is full, so that `early` lists every origin that is waiting for the clock.
        const turn = this.#takeTurn(queue, { roomBytes: bytesMax - bytes, isFirst: bytes === 0 }, latest);
        for (const arrival of turn.arrivals) arrivals.push(arrival);
        bytes += turn.bytes;
        if (turn.early !== undefined) early.push(turn.early);
        if (!turn.more) continue; // This origin has nothing more to apply.

        // The origin has changes left. If it could not take a single one, the slice has no room for them.
        const isSliceFull = turn.arrivals.length === 0;
        // If the database had 1–4 and 7–9, this turn may have taken 5–6. Version 10 then waits for the next slice.
        const hasFilledGap = turn.next > queue.last;
        if (isSliceFull || hasFilledGap) more = true;
        else nextTurns.push({ ...queue, next: turn.next });
      }
      waiting = nextTurns;
    }
    return { arrivals, more, early };
  }

  /** Versions missing below the highest buffered change, per origin. */
  knownGaps(holdings: HoldingLookup, origins: Iterable<OriginId> = this.#pool.buffers.keys()): OriginRanges[] {
    const gaps: OriginRanges[] = [];
    for (const origin of new Set(origins)) {
      const versions = this.parkedVersions(origin);
      const holding = holdings.get(origin) ?? NO_HOLDING;
      const [, highestBuffered] = versions.spans.at(-1) ?? [0, 0];
      const needed = Ranges.of(nextVersion(holding), highestBuffered);
      const missing = needed.subtract(versions).subtract(heldVersions(holding));
      if (!missing.isEmpty) gaps.push({ origin, versions: missing });
    }
    return gaps;
  }

  /** Returns the origin's buffer or a new one. The pool stores a new buffer once it has content. */
  #bufferFor(origin: OriginId): ReorderBuffer {
    return this.#pool.buffers.get(origin) ?? new ReorderBuffer(origin, this.#slices);
  }

  /** Lists the origins that take part in a slice, in the order of their turns. */
  #queuesInTurnOrder(holdings: HoldingLookup, scope: SliceScope): OriginQueue[] {
    const buffers = [...this.#pool.buffers.values()].filter((it) => scope === "all" || it.servedInSlice === undefined);
    buffers.sort((a, b) => turnRank(a) - turnRank(b));
    return buffers.map((buffer) => ({ buffer, ...nextRangeOf(holdings.get(buffer.origin)) }));
  }

  /** Gives one origin its turn in the current slice. */
  #takeTurn({ buffer, next, last }: OriginQueue, room: SliceRoom, latest: Hlc): Turn {
    return this.#pool.update(buffer, () => {
      buffer.forgetBelow(next);
      const turn = buffer.take(next, last, { ...room, turnBytes: this.#config.turnBytes }, latest);
      if (turn.arrivals.length > 0) buffer.servedInSlice = this.#slices;
      return turn;
    });
  }
}

/**
 * The origin that has waited longest goes first. For example, after slice 7, an origin that this slice skipped has a
 * rank of 6 or less, a new origin has 6.5, and an origin that the slice served has 7.
 */
function turnRank({ createdInSlice, servedInSlice }: ReorderBuffer): number {
  return servedInSlice ?? createdInSlice - 0.5;
}

/** The versions that can be applied next: from the first missing one to the end of its gap, or without end. */
function nextRangeOf(holding: Holding = NO_HOLDING): { next: number; last: number } {
  const firstGapEnd = holding.gaps.spans[0]?.[1];
  return { next: nextVersion(holding), last: firstGapEnd ?? Infinity };
}

/** The first version that is not held: the start of the first gap, or else the one after the head. */
function nextVersion(holding: Holding): number {
  return holding.gaps.spans[0]?.[0] ?? holding.head + 1;
}
