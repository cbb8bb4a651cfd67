/** A queue of background work that may use only a share of the thread's time. */

export interface RefreshBudget {
  readonly share: number;
  /** Unused time is saved up to this amount, so that an occasional change is handled at once. */
  readonly burstMs: number;
}

/** A longer step was probably paused, and must not hold the queue up for minutes. */
const CHARGED_MS_MAX = 250;

export class RefreshQueue<T> {
  readonly items = new Set<T>();
  readonly #budget: RefreshBudget;
  readonly #nowMs: () => number;
  /** When the work so far will have been paid for. */
  #paidAtMs = -Infinity;

  constructor(budget: RefreshBudget, nowMs: () => number) {
    this.#budget = budget;
    this.#nowMs = nowMs;
  }

  /** When the next step may run. Infinite if there is nothing to do. */
  get dueMs(): number {
    return this.items.size === 0 ? Infinity : this.#paidAtMs - this.#budget.burstMs / this.#budget.share;
  }

  /** Handles at least one item if the budget allows a step. */
  step(stepMs: number, work: (item: T) => void): void {
    const beganMs = this.#nowMs();
    if (beganMs < this.dueMs) return;
    for (const item of this.items) {
      this.items.delete(item);
      work(item);
      if (this.#nowMs() - beganMs >= stepMs) break;
    }
    this.#paidAtMs =
      Math.max(this.#paidAtMs, beganMs) + Math.min(CHARGED_MS_MAX, this.#nowMs() - beganMs) / this.#budget.share;
  }
}
