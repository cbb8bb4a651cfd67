/**
 * While a client watches an app at one agent, it sometimes searches for an agent with a better endpoint list. The usual
 * reason is a "gap" in its own list, such as a missing region. This class decides when the next search is due.
 *
 * The pause between searches doubles from 2 seconds (`TRIAL_EVERY_MS`) to 8, because every agent may have the same gap
 * for days. A new gap resets the pause.
 */
import { TRIAL_EVERY_MS } from "./preference.js";

export const SEARCH_EVERY_MAX_MS = 8000;

export class SearchTimer {
  #gaps: readonly string[] = [];
  #pauseMs = TRIAL_EVERY_MS;
  /** When the next search is due, by the monotonic clock. */
  #dueMs = 0;

  get hasGaps(): boolean {
    return this.#gaps.length > 0;
  }

  get isDue(): boolean {
    return performance.now() >= this.#dueMs;
  }

  noteGaps(gaps: readonly string[]): void {
    const hadGaps = this.hasGaps;
    const hasNewGap = gaps.some((gap) => !this.#gaps.includes(gap));
    this.#gaps = gaps;
    if (!hasNewGap) return;
    // Wait before searching, so that a brief gap does not move the watch. A further gap never postpones the search.
    const soonMs = performance.now() + TRIAL_EVERY_MS;
    this.#dueMs = hadGaps ? Math.min(this.#dueMs, soonMs) : soonMs;
    this.#pauseMs = TRIAL_EVERY_MS;
  }

  noteSearched(): void {
    this.#dueMs = performance.now() + this.#pauseMs;
    this.#pauseMs = Math.min(SEARCH_EVERY_MAX_MS, 2 * this.#pauseMs);
  }
}
