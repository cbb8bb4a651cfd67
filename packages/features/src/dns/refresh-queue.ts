/**
 * A queue of background work that may use only a fixed fraction of the thread's time, so that refreshing cached DNS
 * names does not delay writes. It works like a token bucket: with a share of 0.1, for example, 10 ms of work uses up
 * the budget of 100 ms.
 */

export interface RefreshBudget {
  /** The fraction of the thread's time that the queue may use. */
  readonly share: number;
  /** Unused time is saved up to this amount, so that an occasional change is handled at once. */
  readonly burstMs: number;
}

/**
 * The most that one step is charged. A longer step was probably a paused process, and must not block the queue for
 * minutes.
 */
const CHARGED_MS_MAX = 250;

export class RefreshQueue<T> {
  readonly items = new Set<T>();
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
  step(stepMs: number, work: (item: T) => void): void {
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
