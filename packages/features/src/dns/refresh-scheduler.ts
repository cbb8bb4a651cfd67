/**
 * When an app changes, the main thread must resolve its DNS names again ("refresh" them) for the DNS thread's cache.
 * This class paces that work, so that it does not hold up writes. The names wait in two queues, which both work in
 * short steps:
 *
 * - Names of small apps are refreshed during a flush, in which the main thread sends its updates to the DNS thread. A
 *   flush follows each change, and happens at least once a second.
 * - Names of large apps are refreshed from a timer, which then requests a flush. For a while after the main thread has
 *   stalled, they are refreshed during flushes too.
 */
import type { PublishedName } from "./published-names.ts";

interface RefreshBudget {
  /** The fraction of the thread's time that the queue may use. */
  readonly share: number;
  /** Unused time is saved up to this amount, so that an occasional change is handled at once. */
  readonly burstMs: number;
}

/** The most machines of a small app. Large apps have their own queue, so that they delay no write or small app. */
const SMALL_MACHINES_MAX = 100;
const SMALL_BUDGET = { share: 0.15, burstMs: 500 };
const LARGE_BUDGET = { share: 0.05, burstMs: 100 };
/**
 * The duration of one refresh step. A very slow disk can stall the main thread for seconds at a time, so steps can run
 * only rarely. After a stall, each step is therefore longer.
 */
const STEP_MS = { usual: 10, afterStall: 250 };
const FLUSH_EVERY_MS = 1000;
/** More than `gapMs` between two flushes counts as a stall. Steps then stay longer for `rememberedMs`. */
const STALL = { gapMs: 1500, rememberedMs: 30_000 };

/**
 * The most that one step is charged. A longer step was probably a paused process, and must not block the queue for
 * minutes.
 */
const CHARGED_MS_MAX = 250;

export class RefreshScheduler {
  readonly #nowMs: () => number;
  readonly #refresh: (name: PublishedName) => void;
  readonly #requestFlush: () => void;
  readonly #smallAppQueue: RefreshQueue;
  readonly #largeAppQueue: RefreshQueue;
  #timer: { readonly handle: NodeJS.Timeout; readonly dueMs: number } | undefined;
  #lastFlushMs: number | undefined;
  #lastStallMs: number | undefined;

  constructor(nowMs: () => number, refresh: (name: PublishedName) => void, requestFlush: () => void) {
    this.#nowMs = nowMs;
    this.#refresh = refresh;
    this.#requestFlush = requestFlush;
    this.#smallAppQueue = new RefreshQueue(SMALL_BUDGET, nowMs);
    this.#largeAppQueue = new RefreshQueue(LARGE_BUDGET, nowMs);
  }

  add(name: PublishedName): void {
    this.#queueFor(name).items.add(name);
  }

  delete(name: PublishedName): void {
    this.#queueFor(name).items.delete(name);
  }

  refreshDuringFlush(): void {
    const nowMs = this.#nowMs();
    if (this.#lastFlushMs !== undefined && nowMs - this.#lastFlushMs > STALL.gapMs) this.#lastStallMs = nowMs;
    this.#lastFlushMs = nowMs;
    const isAfterStall = this.#lastStallMs !== undefined && nowMs - this.#lastStallMs < STALL.rememberedMs;
    this.#smallAppQueue.step(isAfterStall ? STEP_MS.afterStall : STEP_MS.usual, this.#refresh);
    // Large apps are normally refreshed only from the timer, but after a stall the timer may not get a turn soon.
    if (isAfterStall) this.#largeAppQueue.step(STEP_MS.afterStall, this.#refresh);
  }

  /**
   * Sets the timer for when a queue's budget allows another step, or for when the next cached name expires, whichever
   * is sooner. Call this after each flush.
   */
  planNextStep(nextExpiryMs: number): void {
    const dueMs = Math.min(this.#smallAppQueue.dueMs, this.#largeAppQueue.dueMs, nextExpiryMs);
    const afterMs = Math.max(0, dueMs - this.#nowMs());
    if (afterMs > FLUSH_EVERY_MS) return; // A regular flush will plan the step in time.
    if (this.#timer !== undefined && this.#timer.dueMs <= dueMs) return;
    clearTimeout(this.#timer?.handle);
    const step = (): void => {
      this.#timer = undefined;
      this.#largeAppQueue.step(STEP_MS.usual, this.#refresh);
      this.#requestFlush();
    };
    this.#timer = { handle: setTimeout(step, Math.ceil(afterMs)), dueMs };
  }

  close(): void {
    clearTimeout(this.#timer?.handle);
  }

  #queueFor({ machines }: PublishedName): RefreshQueue {
    return machines > SMALL_MACHINES_MAX ? this.#largeAppQueue : this.#smallAppQueue;
  }
}

/**
 * A queue of background work that may use only a fixed fraction of the thread's time. It works like a token bucket:
 * with a share of 0.1, for example, 10 ms of work uses up the budget of 100 ms.
 */
class RefreshQueue {
  readonly items = new Set<PublishedName>();
  readonly #budget: RefreshBudget;
  readonly #nowMs: () => number;
  /** The time at which the budget will have covered all the work done so far. */
  #paidAtMs = -Infinity;

  constructor(budget: RefreshBudget, nowMs: () => number) {
    this.#budget = budget;
    this.#nowMs = nowMs;
  }

  /** When the next step may run. Infinite if there is nothing to do. */
  get dueMs(): number {
    // The queue may run ahead of its budget by the time that it takes to earn one burst.
    return this.items.size === 0 ? Infinity : this.#paidAtMs - this.#budget.burstMs / this.#budget.share;
  }

  /** If the budget allows, processes items for about `stepMs`, and always at least one. */
  step(stepMs: number, work: (item: PublishedName) => void): void {
    const beganMs = this.#nowMs();
    if (beganMs < this.dueMs) return;
    for (const item of this.items) {
      this.items.delete(item);
      work(item);
      if (this.#nowMs() - beganMs >= stepMs) break;
    }
    const chargedMs = Math.min(CHARGED_MS_MAX, this.#nowMs() - beganMs);
    this.#paidAtMs = Math.max(this.#paidAtMs, beganMs) + chargedMs / this.#budget.share;
  }
}
