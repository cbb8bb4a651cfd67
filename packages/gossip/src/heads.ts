/**
 * Detects and repairs lost pushes quickly. Each writer (origin) numbers its changes as versions, and members announce
 * the latest version that they hold of each origin, its head. One number thus replaces a list of message ids. A member
 * that lacks an announced version requests it from the announcer. If both relays for a group of members lose a change,
 * this repairs it within tens of milliseconds, whereas the periodic comparison (anti-entropy) would take about a
 * second.
 *
 * The caller runs one timer for each side:
 * - Announcing: `noteAdvanced` queues an origin, and the timer then calls `takeHeadsToAnnounce`.
 * - Requesting: `noteMissing` records an announced version that is missing here. If it has not arrived after 20 ms,
 *   `takeDuePulls` returns a request (a pull) for it, and again after 100 ms and 300 ms more. The version is then left
 *   to anti-entropy.
 */
import type { Heads, NodeId, Now, OriginId } from "@patina/base";
import type { GossipConfig } from "./config.ts";

/** An origin's versions, up to `head`, that other members have announced and this member lacks. */
interface MissingVersions {
  head: number;
  /** The members that announced them, in the order in which they will be asked. */
  readonly holders: Set<NodeId>;
  /** How many requests have been sent for this head. */
  tries: number;
  /** When the next request is due. */
  dueMs: number;
}

/** A request to the member `from` for an origin's versions up to `head`. */
export interface Pull {
  readonly origin: OriginId;
  readonly head: number;
  readonly from: NodeId;
}

export class HeadGossip {
  readonly #config: GossipConfig;
  /** How many more times each origin's head is announced. */
  readonly #announcementsLeft = new Map<OriginId, number>();
  readonly #missing = new Map<OriginId, MissingVersions>();
  /** Whether the announcement timer is set. It stays set for one more round after `#announcementsLeft` empties. */
  #isScheduled = false;

  constructor(config: GossipConfig) {
    this.#config = config;
  }

  /**
   * Records that an origin's head has advanced. Returns true if the caller must start the announcement timer.
   *
   * The head is announced several times if this member wrote the version, which may have reached nobody, or had to
   * request it, in which case its whole group probably lacks it. Any other version has most likely reached all members,
   * and repeating its head would cost more than the change itself.
   */
  noteAdvanced(origin: OriginId, isOwn: boolean): boolean {
    const needsTimer = !this.#isScheduled;
    this.#isScheduled = true;
    const wasRequested = (this.#missing.get(origin)?.tries ?? 0) > 0;
    if (isOwn || wasRequested) this.#announcementsLeft.set(origin, this.#config.headsRepeat);
    else if (!this.#announcementsLeft.has(origin)) this.#announcementsLeft.set(origin, 1);
    return needsTimer;
  }

  /** Unless the result is empty, the caller must set the timer again. */
  takeHeadsToAnnounce(headOf: (origin: OriginId) => number): Heads {
    const heads = new Map<OriginId, number>();
    for (const [origin, times] of this.#announcementsLeft) {
      heads.set(origin, headOf(origin));
      if (times <= 1) this.#announcementsLeft.delete(origin);
      else this.#announcementsLeft.set(origin, times - 1);
    }
    this.#isScheduled = heads.size > 0;
    return heads;
  }

  /**
   * Records that `holder` has a version which is missing here. Returns the delay after which to call `takeDuePulls`,
   * or undefined if that call is already scheduled.
   */
  noteMissing(origin: OriginId, head: number, holder: NodeId, now: Now): number | undefined {
    const missing = this.#missing.get(origin);
    if (missing !== undefined) {
      if (head > missing.head) missing.tries = 0;
      missing.head = Math.max(missing.head, head);
      missing.holders.add(holder);
      return undefined;
    }
    if (this.#missing.size >= this.#config.missingOriginsMax) return undefined; // Anti-entropy fetches the rest.
    const afterMs = this.#config.pullAfterMs[0] ?? 0;
    const needsTimer = this.#missing.size === 0;
    this.#missing.set(origin, { head, holders: new Set([holder]), tries: 0, dueMs: now.monotonicMs + afterMs });
    return needsTimer ? afterMs : undefined;
  }

  /**
   * The versions to request now, and the delay until the next call. `isHeld` tells whether a version has arrived
   * meanwhile.
   */
  takeDuePulls(
    isHeld: (origin: OriginId, head: number) => boolean,
    now: Now,
  ): { pulls: Pull[]; wakeAfterMs: number | undefined } {
    const pulls: Pull[] = [];
    let soonestDelayMs: number | undefined;
    for (const [origin, missing] of this.#missing) {
      if (isHeld(origin, missing.head)) this.#missing.delete(origin);
      else if (missing.dueMs <= now.monotonicMs) this.#ask(origin, missing, pulls, now);
      if (!this.#missing.has(origin)) continue;
      const delayMs = Math.max(1, missing.dueMs - now.monotonicMs);
      if (soonestDelayMs === undefined || delayMs < soonestDelayMs) soonestDelayMs = delayMs;
    }
    return { pulls, wakeAfterMs: soonestDelayMs };
  }

  forgetPeer(peer: NodeId): void {
    for (const missing of this.#missing.values()) missing.holders.delete(peer);
  }

  /** Adds a request to `pulls`. If no holder or attempt is left, it leaves the origin to anti-entropy instead. */
  #ask(origin: OriginId, missing: MissingVersions, pulls: Pull[], now: Now): void {
    const [holder] = missing.holders;
    if (holder === undefined || missing.tries >= this.#config.pullAfterMs.length) {
      this.#missing.delete(origin);
      return;
    }
    missing.holders.delete(holder); // Move the holder to the end, so that the next request goes to another one.
    missing.holders.add(holder);
    pulls.push({ origin, head: missing.head, from: holder });
    missing.tries++;
    const { pullAfterMs } = this.#config;
    // After the last request, the last delay is used once more, to wait for the response.
    const delayMs = pullAfterMs[missing.tries] ?? pullAfterMs.at(-1) ?? 0;
    missing.dueMs = now.monotonicMs + delayMs;
  }
}
