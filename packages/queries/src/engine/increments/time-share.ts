/**
 * One query's share of the thread that all queries use. A key that an index answers costs it nothing. Time beyond that becomes a debt,
 * which shrinks slowly, and a query whose debt reaches its slice must do its work elsewhere.
 */

/** Some ten times what a statement takes that reads a few rows by an index. */
const FREE_PER_KEY_MS = 0.25;
/** The part of the thread's time that a costly query may use in the long run. */
const SHARE = 0.1;

export class TimeShare {
  readonly #sliceMs: number;
  #debtMs = 0;
  #sinceMs = 0;

  constructor(sliceMs: number) {
    this.#sliceMs = sliceMs;
  }

  /** Returns the time at which the work on these keys must stop. */
  begin(nowMs: number, keys: number): number {
    this.#debtMs = Math.max(0, this.#debtMs - (nowMs - this.#sinceMs) * SHARE) - keys * FREE_PER_KEY_MS;
    this.#sinceMs = nowMs;
    return nowMs + this.#sliceMs - this.#debtMs;
  }

  /** Returns how long the work took. */
  end(nowMs: number): number {
    const tookMs = nowMs - this.#sinceMs;
    this.#debtMs += tookMs;
    this.#sinceMs = nowMs;
    return tookMs;
  }
}
