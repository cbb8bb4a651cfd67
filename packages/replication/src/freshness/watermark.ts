/** For one other member: the time up to which this copy is known to have all its writes, and the proofs that are still missing. */
import type { HeldVersions, OriginId } from "@patina/base";

/** At `atMs` by this member's clock, or later, the other had written no version after `head`. */
export interface Announced {
  readonly origin: OriginId;
  readonly head: number;
  readonly atMs: number;
}

interface Awaited extends Announced {
  /** When a third member said that it holds the version. Undefined for the writer's own word. */
  readonly offeredMs: number | undefined;
}

/** Announcements that wait for their versions. A further one replaces the newest, which only makes the watermark move later. */
const AWAITED_MAX = 16;
/** The same announcement seems a few milliseconds younger on a faster way, which is no progress. */
const PROGRESS_MIN_MS = 50;

export class Watermark {
  /** The latest announcement whose version is held. */
  proven: Announced | undefined;
  /** This copy has all the member's writes up to this time. Undefined until the first proof. */
  currentAtMs: number | undefined;
  /** Since when questions are open. Undefined once the last one is answered, and its version held. */
  openSinceMs: number | undefined;
  /** The first of those questions. */
  firstAskedMs: number | undefined;
  /** When the watermark last moved, or a missing version arrived. */
  progressMs = -Infinity;
  /** What the member has last said about its own copy. */
  isStale = false;
  isStuck = false;
  /** While its host refuses connections: whether that means that its process has ended. */
  hasEnded: boolean | undefined;
  /** Stands in for `currentAtMs` until the first proof. */
  readonly assumedMs: number;
  #askedMs = -Infinity;
  #awaited: Awaited[] = [];
  #heldHead = 0;

  constructor(assumedMs: number) {
    this.assumedMs = assumedMs;
  }

  /** Since when a third member has offered a version that is still missing here. */
  get offeredSinceMs(): number | undefined {
    return this.#awaited.find(({ offeredMs }) => offeredMs !== undefined)?.offeredMs;
  }

  noteAsked(nowMs: number, dueMs = nowMs): void {
    this.#askedMs = nowMs;
    this.firstAskedMs ??= nowMs;
    this.noteDue(dueMs, nowMs);
  }

  /** A proof is needed from this time on, so the member is asked in each round until it has given one. */
  noteDue(dueMs: number, nowMs: number): void {
    if (this.openSinceMs === undefined) [this.openSinceMs, this.progressMs] = [dueMs, nowMs];
  }

  announce(announced: Announced, offeredMs: number | undefined): void {
    if (announced.atMs <= (this.currentAtMs ?? -Infinity)) return;
    // The first offer stays, since it shows how long this copy has failed to fetch what others have.
    const replaced = this.#awaited.length < AWAITED_MAX ? undefined : this.#awaited.pop();
    this.#awaited.push({ ...announced, offeredMs: replaced?.offeredMs ?? offeredMs });
  }

  /** Moves the watermark to the latest announcement that is held by now. */
  advance(held: Pick<HeldVersions, "get">, nowMs: number): void {
    const [first] = this.#awaited;
    if (first === undefined) return;
    const heldHead = heldUpTo(held, first.origin);
    if (heldHead !== this.#heldHead) [this.#heldHead, this.progressMs] = [heldHead, nowMs];
    for (const it of this.#awaited)
      if (heldUpTo(held, it.origin) >= it.head && this.#moveTo(it.atMs, nowMs)) this.proven = it;
    this.#awaited = this.#awaited.filter(({ atMs }) => atMs > (this.currentAtMs ?? -Infinity));
  }

  #moveTo(atMs: number, nowMs: number): boolean {
    const gainedMs = atMs - (this.currentAtMs ?? -Infinity);
    if (gainedMs <= 0) return false;
    this.currentAtMs = atMs;
    if (gainedMs >= PROGRESS_MIN_MS) this.progressMs = nowMs;
    if (atMs >= this.#askedMs) [this.openSinceMs, this.firstAskedMs] = [undefined, undefined];
    return true;
  }

  /** How long a proof has been due. Members are asked once in `everyMs`. */
  overdueMs(nowMs: number, everyMs: number): number {
    if (this.openSinceMs === undefined) return 0;
    return nowMs - Math.max(this.openSinceMs, (this.currentAtMs ?? -Infinity) + everyMs);
  }
}

/** The version up to which none is missing. */
function heldUpTo(held: Pick<HeldVersions, "get">, origin: OriginId): number {
  const holding = held.get(origin);
  const firstGap = holding?.gaps.spans[0]?.[0];
  return firstGap === undefined ? (holding?.head ?? 0) : firstGap - 1;
}
