/**
 * Buffers the changes that arrive from other members until the database can apply them. Each writer (origin) numbers
 * its changes as versions. The versions are applied in order, so a reader never sees a write without the earlier
 * writes. If the database holds versions 1–4 and version 6 arrives, version 6 is buffered ("parked") until version 5
 * arrives.
 *
 * `offer` adds a change, and `takeReady` removes a batch of changes, called a slice. Within a slice, the origins take
 * turns of a few kilobytes, so a busy origin delays only its own changes. The parameter `holdings` always says which
 * versions the database holds: all versions up to an origin's `head`, except for its `gaps`.
 *
 * A full inbox drops versions. The periodic comparison with peers fetches them again.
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
import { BufferPool } from "./buffer-pool.ts";
import type { GossipConfig } from "./config.ts";
import type { OriginRanges } from "./frame.ts";
import { type Arrival, ReorderBuffer, type SliceRoom, type Turn } from "./reorder-buffer.ts";

/** One slice of changes that are ready to be applied. */
export interface Ready {
  readonly arrivals: Arrival[];
  /** More versions are ready, so the caller should take another slice. */
  readonly more: boolean;
  /** Changes that block their origin because their timestamp is too far in the future. */
  readonly early: readonly Change[];
}

/**
 * Which origins a slice serves: `all`, or only the `fresh` origins, whose buffers have not had a turn yet. Suppose that
 * origin A has a backlog, which a timer applies slice by slice, and a change of origin B arrives. An extra `fresh`
 * slice takes B's change without waiting for the timer.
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
  /** The number of the current slice, by which turns are ordered. Only slices with the scope `all` are counted. */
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

  /** Adds a change. The caller must have checked that the database does not hold it yet. */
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

  bufferedVersions(origin: OriginId): Ranges {
    return this.#pool.buffers.get(origin)?.versions ?? Ranges.empty;
  }

  /**
   * Discards the buffered versions of some origins, except for `versionsToKeep`. For example, their writer may have
   * lost those versions. They are not counted in `droppedCount`.
   */
  drop(shouldDrop: (origin: OriginId) => boolean, versionsToKeep: (origin: OriginId) => Ranges): void {
    for (const [origin, buffer] of this.#pool.buffers) {
      if (shouldDrop(origin)) this.#pool.update(buffer, () => buffer.keep(versionsToKeep(origin)));
    }
  }

  /**
   * Removes and returns a slice of at most `bytesMax`, or a single larger change. `latest` is the latest acceptable
   * timestamp. If an origin's clock is ahead, its next change may be later than that, and only that origin waits.
   */
  takeReady(holdings: HoldingLookup, bytesMax: number, latest: Hlc, scope: SliceScope = "all"): Ready {
    // A `fresh` slice does not affect the other origins' turns, so it is not counted.
    if (scope === "all") this.#slices++;
    const arrivals: Arrival[] = [];
    const early: Change[] = [];
    let bytes = 0;
    let needsAnotherSlice = false;
    let waiting = this.#queuesInTurnOrder(holdings, scope);
    // Each pass gives every waiting origin one turn.
    while (waiting.length > 0) {
      const nextTurns: OriginQueue[] = [];
      for (const queue of waiting) {
        // An origin gets its turn even if the slice is full, so that `early` lists every blocked origin.
        const turn = this.#takeTurn(queue, { roomBytes: bytesMax - bytes, isFirst: bytes === 0 }, latest);
        for (const arrival of turn.arrivals) arrivals.push(arrival);
        bytes += turn.bytes;
        if (turn.early !== undefined) early.push(turn.early);
        if (!turn.more) continue; // This origin has nothing more to apply.

        // The origin has changes left. If its turn took nothing, the slice has no room for its next change.
        const isSliceFull = turn.arrivals.length === 0;
        // A slice fills only an origin's first gap. If the database held 1–4 and 7–9, and this turn took 5–6, then
        // version 10 waits for the next slice.
        const hasFilledGap = turn.next > queue.last;
        if (isSliceFull || hasFilledGap) needsAnotherSlice = true;
        else nextTurns.push({ ...queue, next: turn.next });
      }
      waiting = nextTurns;
    }
    return { arrivals, more: needsAnotherSlice, early };
  }

  /** Returns, per origin, the versions below the highest buffered version that are neither held nor buffered. */
  knownGaps(holdings: HoldingLookup, origins: Iterable<OriginId> = this.#pool.buffers.keys()): OriginRanges[] {
    const gaps: OriginRanges[] = [];
    for (const origin of new Set(origins)) {
      const versions = this.bufferedVersions(origin);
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
 * Returns an origin's place in the order of turns, lowest first, so that the longest wait ends first. After slice 7, an
 * origin that the slice skipped has 6 or less, a new origin has 6.5, and an origin that the slice served has 7.
 */
function turnRank({ createdInSlice, servedInSlice }: ReorderBuffer): number {
  return servedInSlice ?? createdInSlice - 0.5;
}

/** Returns the versions to apply next: the database's first gap or, without a gap, all versions after the head. */
function nextRangeOf(holding: Holding = NO_HOLDING): { next: number; last: number } {
  const firstGapEnd = holding.gaps.spans[0]?.[1];
  return { next: nextVersion(holding), last: firstGapEnd ?? Infinity };
}

/** The first version that is not held: the start of the first gap, or else the one after the head. */
function nextVersion(holding: Holding): number {
  return holding.gaps.spans[0]?.[0] ?? holding.head + 1;
}
