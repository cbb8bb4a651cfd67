/**
 * Tracks the watermark for one other member: the time up to which this replica is known to have all that member's
 * writes. `FreshnessMonitor` regularly asks the member for its latest version (transaction number), and passes the
 * response in as an announcement. Once the announced version has been applied here, the announcement is proven, and the
 * watermark advances to its time. For example:
 *
 *   10.0 s   `noteAsked`   a request is sent, so a proof is outstanding
 *   10.1 s   `announce`    the member responds "version 42", but this replica has only 41
 *   11.0 s   `advance`     version 42 has arrived: the watermark becomes 10.0 s, and nothing is outstanding
 *
 * A third member can also pass an announcement on. That is called an offer, because the version could be fetched from
 * that third member.
 */
import type { HeldVersions, OriginId } from "@patina/base";

/** States that the member's database `origin` had written no version after `head` by `atMs`, on this agent's clock. */
export interface Announcement {
  readonly origin: OriginId;
  readonly head: number;
  readonly atMs: number;
}

interface AwaitedAnnouncement extends Announcement {
  /** When a third member reported that it holds the version. Undefined if the writer itself announced it. */
  readonly offeredMs: number | undefined;
}

/** How many announcements may wait for their versions. */
const AWAITED_MAX = 16;
/**
 * A smaller advance is not progress: the same announcement looks a few milliseconds newer if it takes a faster path.
 */
const PROGRESS_MIN_MS = 50;

export class Watermark {
  /** The latest announcement whose version is held. */
  proven: Announcement | undefined;
  /** The watermark itself. Undefined until the first announcement is proven. */
  currentAtMs: number | undefined;
  /**
   * Since when a proof has been outstanding. Undefined once the last request is answered and its version has arrived.
   */
  outstandingSinceMs: number | undefined;
  /** When the first outstanding request was really sent. After a pause, that is later than `outstandingSinceMs`. */
  firstAskedMs: number | undefined;
  /** When the watermark last moved, or a missing version arrived. */
  progressMs = -Infinity;

  // The next four fields are only stored for callers, and do not affect the watermark.
  /** Whether the member last reported its own replica as out of date (stale), or unable to catch up (stuck). */
  isStale = false;
  isStuck = false;
  /** Whether the member's process has exited. It is set only while the member's host refuses connections. */
  hasEnded: boolean | undefined;
  /** Stands in for `currentAtMs` until the first proof. */
  readonly assumedMs: number;

  #lastAskedMs = -Infinity;
  /** The announcements whose versions have not arrived yet, in the order of their arrival. */
  #awaited: AwaitedAnnouncement[] = [];
  /** The member's highest gap-free version here at the last `advance`. A change of it counts as progress. */
  #heldHead = 0;

  constructor(assumedMs: number) {
    this.assumedMs = assumedMs;
  }

  /** Since when a third member has offered a version that is still missing here. */
  get offeredSinceMs(): number | undefined {
    return this.#awaited.find(({ offeredMs }) => offeredMs !== undefined)?.offeredMs;
  }

  /** Records a request. If this process was paused, `dueMs` is the earlier time at which it should have been sent. */
  noteAsked(nowMs: number, dueMs = nowMs): void {
    this.#lastAskedMs = nowMs;
    this.firstAskedMs ??= nowMs;
    this.noteDue(dueMs, nowMs);
  }

  /** Records that a proof is due from `dueMs` on. The member is then asked in every round until there is one. */
  noteDue(dueMs: number, nowMs: number): void {
    if (this.outstandingSinceMs !== undefined) return;
    this.outstandingSinceMs = dueMs;
    this.progressMs = nowMs;
  }

  /** Queues an announcement until its version arrives. `offeredMs` is set only if a third member made it. */
  announce(announced: Announcement, offeredMs: number | undefined): void {
    if (announced.atMs <= (this.currentAtMs ?? -Infinity)) return;
    // If the queue is full, this announcement replaces the last one, which only delays the watermark. It inherits that
    // one's `offeredMs`, which shows how long this replica has failed to fetch what others have.
    const replaced = this.#awaited.length < AWAITED_MAX ? undefined : this.#awaited.pop();
    this.#awaited.push({ ...announced, offeredMs: replaced?.offeredMs ?? offeredMs });
  }

  /** Moves the watermark to the latest announcement whose version is among those that this replica has (`held`). */
  advance(held: Pick<HeldVersions, "get">, nowMs: number): void {
    const [oldestAwaited] = this.#awaited;
    if (oldestAwaited === undefined) return;
    // Going from version 30 to 35 is progress, even though the watermark cannot move until version 42 is here.
    const heldHead = heldUpTo(held, oldestAwaited.origin);
    if (heldHead !== this.#heldHead) {
      this.#heldHead = heldHead;
      this.progressMs = nowMs;
    }
    for (const announcement of this.#awaited) {
      const hasArrived = heldUpTo(held, announcement.origin) >= announcement.head;
      if (!hasArrived) continue;
      const hasMoved = this.#moveTo(announcement.atMs, nowMs);
      if (hasMoved) this.proven = announcement;
    }
    this.#awaited = this.#awaited.filter(({ atMs }) => atMs > (this.currentAtMs ?? -Infinity));
  }

  /** Advances the watermark to `atMs`. Returns false if it is already there or beyond. */
  #moveTo(atMs: number, nowMs: number): boolean {
    const gainedMs = atMs - (this.currentAtMs ?? -Infinity);
    if (gainedMs <= 0) return false;
    this.currentAtMs = atMs;
    if (gainedMs >= PROGRESS_MIN_MS) this.progressMs = nowMs;
    // The proof covers the latest request, so nothing is outstanding any more.
    if (atMs >= this.#lastAskedMs) {
      this.outstandingSinceMs = undefined;
      this.firstAskedMs = undefined;
    }
    return true;
  }

  /** How long a proof has been overdue, given that members are asked every `everyMs`. */
  overdueMs(nowMs: number, everyMs: number): number {
    if (this.outstandingSinceMs === undefined) return 0;
    // A busy member can always have a proof outstanding, so the wait restarts one interval after each new watermark.
    const nextProofDueMs = (this.currentAtMs ?? -Infinity) + everyMs;
    return nowMs - Math.max(this.outstandingSinceMs, nextProofDueMs);
  }
}

/** The origin's highest version that is held together with all versions before it. */
function heldUpTo(held: Pick<HeldVersions, "get">, origin: OriginId): number {
  const holding = held.get(origin);
  const firstGap = holding?.gaps.spans[0]?.[0];
  return firstGap === undefined ? (holding?.head ?? 0) : firstGap - 1;
}
