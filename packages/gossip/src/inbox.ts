/**
 * Queues the changes that arrive from other members until the database can apply them. Each writer (origin) numbers its
 * changes as versions, and they are applied in that order, so a reader never sees a later write without the earlier
 * ones. Versions that arrive out of order are parked in a bounded reorder buffer. If that is full, the origin's latest
 * versions are dropped, and the periodic comparison with peers (anti-entropy) fetches them again.
 *
 * The caller takes changes out in batches, called slices. Within a slice, origins take turns of a few kilobytes, so a
 * heavy writer delays only its own changes.
 */
import {
  type Change,
  changeBytes,
  heldVersions,
  type Hlc,
  type Holding,
  type HoldingLookup,
  NO_HOLDING,
  type OriginId,
  Ranges,
} from "@patina/base";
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

/** Which origins a slice serves: `all`, or only `fresh` ones, from which no slice has taken anything yet. */
export type SliceScope = "all" | "fresh";

/** An origin's buffer, with the range of versions (`next` to `last`) that may be applied next. */
interface OriginQueue {
  readonly origin: OriginId;
  readonly parked: ReorderBuffer;
  readonly next: number;
  readonly last: number;
}

export class Inbox {
  readonly #config: GossipConfig;
  readonly #byOrigin = new Map<OriginId, ReorderBuffer>();
  #bytes = 0;
  #changeCount = 0;
  #emptySpans = 0;
  #dropped = 0;
  /** Number of slices taken so far with scope `all`. */
  #slices = 0;

  constructor(config: GossipConfig) {
    this.#config = config;
  }

  /** How many changes and ranges of empty versions were dropped because the inbox was full. */
  get droppedCount(): number {
    return this.#dropped;
  }

  get parkedBytes(): number {
    return this.#bytes;
  }

  /** Adds a change. The caller has checked that it is not held yet. */
  offer(change: Change, holdings: HoldingLookup): void {
    const parked = this.#parkedOf(change.origin);
    if (parked.has(change.version)) return;
    const isNext = change.version === nextVersion(holdings.get(change.origin) ?? NO_HOLDING);
    // The next version to apply is accepted even if the buffer is full, because all later versions are waiting for it.
    if (!isNext && !this.#makeRoom(parked, change)) {
      this.#dropped++;
      return;
    }
    this.#update(parked, change.origin, () => parked.add(change));
  }

  /**
   * Adds empty versions, whose rows have all been overwritten. If the buffer is full, it keeps only the first ranges
   * and the range that is to be applied next.
   */
  offerEmpty({ origin, versions }: OriginRanges, holdings: HoldingLookup): void {
    const parked = this.#parkedOf(origin);
    const allEmpties = parked.empties.union(versions);
    // The limit on ranges is shared by all origins, so this origin may use what the others have left.
    const room = this.#config.parkedVersionsMax - (this.#emptySpans - parked.emptySpans);
    const kept = allEmpties.takeSpans(Math.max(0, room));
    if (kept.spanCount < allEmpties.spanCount) this.#dropped++;
    const next = nextVersion(holdings.get(origin) ?? NO_HOLDING);
    const spanWithNext = versions.spans.find(([low, high]) => low <= next && next <= high);
    const taken = spanWithNext === undefined ? kept : kept.union(Ranges.of(next, spanWithNext[1]));
    this.#update(parked, origin, () => parked.setEmpties(taken));
  }

  /** The buffered versions of an origin. */
  parkedVersions(origin: OriginId): Ranges {
    return this.#byOrigin.get(origin)?.versions ?? Ranges.empty;
  }

  /** Drops the buffered versions of every origin for which `isGone` is true, except those that `except` returns. */
  drop(isGone: (origin: OriginId) => boolean, except: (origin: OriginId) => Ranges): void {
    for (const [origin, parked] of this.#byOrigin) {
      if (isGone(origin)) this.#update(parked, origin, () => parked.keep(except(origin)));
    }
  }

  /**
   * Removes and returns the changes that can be applied now, in order per origin. If an origin's next change has a
   * timestamp after `latest`, only that origin waits. A slice holds at most `bytesMax`, or a single larger change.
   */
  takeReady(holdings: HoldingLookup, bytesMax: number, latest: Hlc, scope: SliceScope = "all"): Ready {
    // A `fresh` slice does not affect the other origins' turns, so it is not counted.
    if (scope === "all") this.#slices++;
    const arrivals: Arrival[] = [];
    const early: Change[] = [];
    let bytes = 0;
    let more = false;
    let waiting = this.#inTurn(scope).map(([origin, parked]) => ({
      origin,
      parked,
      ...nextRangeOf(holdings.get(origin)),
    }));
    while (waiting.length > 0) {
      const nextTurns: typeof waiting = [];
      for (const queue of waiting) {
        // This runs even when the slice is full, so that `early` lists every origin that is waiting for the clock.
        const turn = this.#serve(queue, { roomBytes: bytesMax - bytes, isFirst: bytes === 0 }, latest);
        for (const arrival of turn.arrivals) arrivals.push(arrival);
        bytes += turn.bytes;
        if (turn.early !== undefined) early.push(turn.early);
        if (!turn.more) continue;
        // Either the slice is full, or a gap has been filled and the versions after it are already held. In both cases,
        // the next slice continues from the updated holdings.
        if (turn.arrivals.length === 0 || turn.next > queue.last) more = true;
        else nextTurns.push({ ...queue, next: turn.next });
      }
      waiting = nextTurns;
    }
    return { arrivals, more, early };
  }

  /** Versions missing below the highest buffered change, per origin. */
  knownGaps(holdings: HoldingLookup, origins: Iterable<OriginId> = this.#byOrigin.keys()): OriginRanges[] {
    const gaps: OriginRanges[] = [];
    for (const origin of new Set(origins)) {
      const versions = this.parkedVersions(origin);
      const holding = holdings.get(origin) ?? NO_HOLDING;
      const last = versions.spans.at(-1)?.[1] ?? 0;
      const missing = Ranges.of(nextVersion(holding), last).subtract(versions).subtract(heldVersions(holding));
      if (!missing.isEmpty) gaps.push({ origin, versions: missing });
    }
    return gaps;
  }

  /** Returns the origin's buffer or a new one. `#update` stores a new buffer once it has content. */
  #parkedOf(origin: OriginId): ReorderBuffer {
    return this.#byOrigin.get(origin) ?? new ReorderBuffer(origin, this.#slices);
  }

  /**
   * Orders the origins for a slice: first those that the last slice skipped, then new ones, then those that it served.
   */
  #inTurn(scope: SliceScope): [OriginId, ReorderBuffer][] {
    const waiting = [...this.#byOrigin].filter(
      ([, { servedInSlice }]) => scope === "all" || servedInSlice === undefined,
    );
    // The half ranks a new origin just ahead of those that were served in the last slice before it appeared.
    const rank = ({ createdInSlice, servedInSlice }: ReorderBuffer): number => servedInSlice ?? createdInSlice - 0.5;
    return waiting.sort(([, a], [, b]) => rank(a) - rank(b));
  }

  /** Gives one origin its turn in the current slice. */
  #serve({ origin, parked, next, last }: OriginQueue, room: SliceRoom, latest: Hlc): Turn {
    return this.#update(parked, origin, () => {
      parked.forgetBelow(next);
      const turn = parked.take(next, last, { ...room, turnBytes: this.#config.turnBytes }, latest);
      if (turn.arrivals.length > 0) parked.servedInSlice = this.#slices;
      return turn;
    });
  }

  /** Runs `act` on a buffer and updates the totals over all buffers. */
  #update<T>(parked: ReorderBuffer, origin: OriginId, act: () => T): T {
    const { bytes, changeCount, emptySpans } = parked;
    const result = act();
    this.#bytes += parked.bytes - bytes;
    this.#changeCount += parked.changeCount - changeCount;
    this.#emptySpans += parked.emptySpans - emptySpans;
    if (parked.isEmpty) this.#byOrigin.delete(origin);
    else if (!this.#byOrigin.has(origin)) this.#byOrigin.set(origin, parked);
    return result;
  }

  /**
   * Drops later versions of the same origin to make room for an earlier one, and returns whether that succeeded.
   * Otherwise, later versions could fill the buffer and keep out the ones that they are waiting for, so that the origin
   * would advance by only one version per response.
   */
  #makeRoom(parked: ReorderBuffer, change: Change): boolean {
    while (this.#isFullFor(parked, changeBytes(change))) {
      if (parked.lastChange <= change.version) return false;
      this.#update(parked, change.origin, () => parked.dropLast());
      this.#dropped++;
    }
    return true;
  }

  #isFullFor(parked: ReorderBuffer, bytes: number): boolean {
    const { parkedBytesMax, parkedVersionsMax, parkedOriginShare } = this.#config;
    if (this.#bytes + bytes > parkedBytesMax || this.#changeCount >= parkedVersionsMax) return true;
    const isOverShare =
      parked.bytes + bytes > parkedBytesMax * parkedOriginShare ||
      parked.changeCount >= parkedVersionsMax * parkedOriginShare;
    return isOverShare;
  }
}

/** The versions that can be applied next: from the first missing one to the end of that gap. */
function nextRangeOf(holding: Holding = NO_HOLDING): { next: number; last: number } {
  return { next: nextVersion(holding), last: holding.gaps.spans[0]?.[1] ?? Infinity };
}

/** The first version that is not held: the start of the first gap, or else the one after the head. */
function nextVersion(holding: Holding): number {
  return holding.gaps.spans[0]?.[0] ?? holding.head + 1;
}
