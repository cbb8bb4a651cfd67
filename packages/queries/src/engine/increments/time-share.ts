/**
 * Limits how much time one live query (a SQL subscription) may spend on incremental updates, in the thread that all
 * live queries share. Each changed key comes with a small free allowance, which covers a lookup by index. Any time
 * beyond that becomes a debt, which shrinks slowly. If the debt reaches `sliceMs`, the update is aborted, and the query
 * runs in full in a child process.
 */

/** The allowance per key, which is about ten times as long as reading a few rows by an index. */
const FREE_PER_KEY_MS = 0.25;
/** The part of the thread's time that a costly query may use in the long run. */
const SHARE = 0.1;

export class TimeBudget {
  readonly #sliceMs: number;
  #debtMs = 0;
  /** When `#debtMs` was last adjusted, which is the start or the end of an update. */
  #sinceMs = 0;

  constructor(sliceMs: number) {
    this.#sliceMs = sliceMs;
  }

  /** Starts an update for this number of keys, and returns its deadline. */
  begin(nowMs: number, keys: number): number {
    // The time since the last update pays off debt. The allowance can make the debt negative, which extends this
    // deadline, but unused allowance is not carried over.
    const paidOffMs = (nowMs - this.#sinceMs) * SHARE;
    const allowanceMs = keys * FREE_PER_KEY_MS;
    this.#debtMs = Math.max(0, this.#debtMs - paidOffMs) - allowanceMs;
    this.#sinceMs = nowMs;
    return nowMs + this.#sliceMs - this.#debtMs;
  }

  /** Finishes the update, and returns how long it took. */
  end(nowMs: number): number {
    const tookMs = nowMs - this.#sinceMs;
    this.#debtMs += tookMs;
    this.#sinceMs = nowMs;
    return tookMs;
  }
}
