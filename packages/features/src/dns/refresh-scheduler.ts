/**
 * Decides when outdated DNS names are resolved again, so that this work does not hold up the main thread's writes.
 *
 * `name-sync.ts` flushes its updates to the DNS thread after each change, and at least once a second. Names of
 * small apps are refreshed as part of a flush. Names of large apps are refreshed from a timer, which then requests a
 * flush. Both queues work in short steps, and each may use only a `share` of the thread's time.
 */
import type { PublishedName } from "./published-names.js";
import { RefreshQueue } from "./refresh-queue.js";

/** Larger apps have their own queue, so that refreshing them delays neither a write nor a small app. */
const SMALL_MACHINES_MAX = 100;
const SMALL_BUDGET = { share: 0.15, burstMs: 500 };
const LARGE_BUDGET = { share: 0.05, burstMs: 100 };
/**
 * The duration of one refresh step. A very slow disk can block the main thread for seconds at a time, which leaves few
 * chances for a step. After such a stall, each step therefore does more work.
 */
const STEP_MS = { usual: 10, afterStall: 250 };
const FLUSH_EVERY_MS = 1000;
/** A gap this long between flushes means that the main thread has stalled, for example on the disk. */
const STALL = { gapMs: 1500, rememberedMs: 30_000 };

export class RefreshScheduler {
  readonly #nowMs: () => number;
  readonly #refresh: (name: PublishedName) => void;
  readonly #requestFlush: () => void;
  readonly #smallAppQueue: RefreshQueue<PublishedName>;
  readonly #largeAppQueue: RefreshQueue<PublishedName>;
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
   * Call this after each flush. It sets the timer for when a queue's time budget allows more work, or for when the next
   * cached name expires, whichever is sooner.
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

  #queueFor({ machines }: PublishedName): RefreshQueue<PublishedName> {
    return machines > SMALL_MACHINES_MAX ? this.#largeAppQueue : this.#smallAppQueue;
  }
}
