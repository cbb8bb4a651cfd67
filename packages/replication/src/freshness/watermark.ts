/**
 * Tracks the watermark for one other member: the time up to which this replica is known to have all that member's
 * writes. The member is regularly asked for its latest version (transaction number), and responds with an
 * "announcement". The arrival of the announced version is the "proof" that lets the watermark advance. For example:
 *
 *   10.0 s   `noteAsked`           a request is sent, so a proof is outstanding
 *   10.1 s   `queueAnnouncement`   the member responds "version 42", but this replica has only 41
 *   11.0 s   `advance`             version 42 has arrived: the watermark becomes 10.0 s, and nothing is outstanding
 */
import type { HeldVersions, OriginId } from "@patina/base";

/** States that the member's database `origin` had written no version after `head` by `atMs`, on this agent's clock. */
export interface Announcement {
  readonly origin: OriginId;
  readonly head: number;
  readonly atMs: number;
}

interface AwaitedAnnouncement extends Announcement {
  /**
   * When a third member passed this announcement on, and thereby offered the version for fetching. Undefined if the
   * announcement came from the member itself.
   */
  readonly offeredMs: number | undefined;
}

/** A member is late once its proof is this many rounds overdue: 1.5 s, if a round lasts one second. */
export const LATE_AFTER_ROUNDS = 1.5;
/** How many announcements may wait for their versions. */
const AWAITED_MAX = 16;
/**
 * The smallest advance of the watermark that counts as progress. A smaller advance may just be the same announcement
 * again, which looks a few milliseconds newer if it takes a faster path.
 */
const PROGRESS_MIN_MS = 50;

export class Watermark {
  /** The latest announcement whose version has arrived here. */
  proven: Announcement | undefined;
  /** The watermark itself. Undefined until the first announcement is proven. */
  currentAtMs: number | undefined;
  /** When the outstanding proof became due. Undefined if no proof is outstanding. */
  outstandingSinceMs: number | undefined;
  /** When the oldest outstanding request was sent. A paused process sends its request after the proof became due. */
  firstAskedMs: number | undefined;
  /** The last time that the watermark moved noticeably, a missing version arrived, or a new wait for a proof began. */
  progressMs = -Infinity;

  /** Whether the member last reported that its own replica is out of date. Only callers use this field. */
  isStale = false;
  /** Whether the member last reported that it is unfit to publish. Only callers use this field. */
  isUnfitToPublish = false;
  /** Whether the member's process has exited. Callers set this field while the member's host refuses connections. */
  hasEnded: boolean | undefined;
  /** Stands in for `currentAtMs` until the first proof. */
  readonly assumedMs: number;

  #lastAskedMs = -Infinity;
  /** The announcements whose versions have not arrived yet, in the order in which they were queued. */
  #awaited: AwaitedAnnouncement[] = [];
  /** The member's highest gap-free version here, as of the last `advance`. */
  #heldHead = 0;

  constructor(assumedMs: number) {
    this.assumedMs = assumedMs;
  }

  /** Since when a third member has offered a version that is still missing here. */
  get offeredSinceMs(): number | undefined {
    return this.#awaited.find(({ offeredMs }) => offeredMs !== undefined)?.offeredMs;
  }

  /** Whether a version that the member has announced is missing from `held`. */
  awaitsVersions(held: Pick<HeldVersions, "get">): boolean {
    return this.#awaited.some(({ origin, head }) => heldUpTo(held, origin) < head);
  }

  /** Records a request. `dueMs` is when the request should have been sent, had this process not been paused. */
  noteAsked(nowMs: number, dueMs = nowMs): void {
    this.#lastAskedMs = nowMs;
    this.firstAskedMs ??= nowMs;
    this.noteDue(dueMs, nowMs);
  }

  /** Records that a proof is outstanding from `dueMs` on, unless a proof is outstanding already. */
  noteDue(dueMs: number, nowMs: number): void {
    if (this.outstandingSinceMs !== undefined) return;
    this.outstandingSinceMs = dueMs;
    this.progressMs = nowMs;
  }

  /** Queues an announcement until its version arrives. Pass `offeredMs` only if it came from a third member. */
  queueAnnouncement(announced: Announcement, offeredMs: number | undefined): void {
    if (announced.atMs <= (this.currentAtMs ?? -Infinity)) return;
    // If the queue is full, replace its last entry. Losing an entry only delays the watermark. Keep the replaced
    // entry's `offeredMs`, so that `offeredSinceMs` still shows how long a version has been on offer.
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
    // A busy member may always have a proof outstanding, because the next request goes out before the last version has
    // arrived. `outstandingSinceMs` then never resets, so count from one interval after the watermark instead.
    const nextProofDueMs = (this.currentAtMs ?? -Infinity) + everyMs;
    return nowMs - Math.max(this.outstandingSinceMs, nextProofDueMs);
  }
}

/** Returns the origin's highest gap-free version. With versions 1-4 and 9 here, that is 4. */
function heldUpTo(held: Pick<HeldVersions, "get">, origin: OriginId): number {
  const holding = held.get(origin);
  const firstGap = holding?.gaps.spans[0]?.[0];
  return firstGap === undefined ? (holding?.head ?? 0) : firstGap - 1;
}

export interface Circumstances {
  readonly nowMs: number;
  readonly roundLengthMs: number;
  /** Whether the local database cannot be written. */
  readonly refusesWrites: boolean;
  /** Whether the whole replica already counts as out of date. */
  readonly isReplicaStale: boolean;
}

export function isLate(watermark: Watermark, { nowMs, roundLengthMs, refusesWrites }: Circumstances): boolean {
  // Before its first proof, a member is normally assumed to be on time. A replica that cannot write does not assume so.
  if (refusesWrites && watermark.currentAtMs === undefined) return true;
  return watermark.overdueMs(nowMs, roundLengthMs) >= LATE_AFTER_ROUNDS * roundLengthMs;
}

/**
 * Whether a third member has offered the missing transaction, and there has been time to fetch it from there. If so,
 * the fault lies with this replica rather than with the late member.
 */
export function couldHaveFetchedElsewhere({ offeredSinceMs }: Watermark, circumstances: Circumstances): boolean {
  const { nowMs, roundLengthMs, isReplicaStale } = circumstances;
  if (offeredSinceMs === undefined) return false;
  // Fetching may take half a round. A replica that is already stale gets no such grace, or it would count as current
  // the instant that a network partition heals.
  const halfRoundMs = LATE_AFTER_ROUNDS * roundLengthMs - roundLengthMs;
  const graceMs = isReplicaStale ? 0 : halfRoundMs;
  return nowMs - offeredSinceMs >= graceMs;
}
