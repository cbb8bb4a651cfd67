/**
 * A timer that supports any duration. `setTimeout` is limited to about 25 days, but the interval or TTL of a health
 * check can be years long.
 */

/** `setTimeout` fires immediately if given a longer delay, so a longer wait is split into steps. */
const STEP_MAX_MS = 2 ** 31 - 1;

export class LongTimer {
  #step: NodeJS.Timeout | undefined;

  constructor(work: () => void, afterMs: number) {
    this.#wait(work, afterMs);
  }

  cancel(): void {
    clearTimeout(this.#step);
  }

  #wait(work: () => void, leftMs: number): void {
    const next = leftMs > STEP_MAX_MS ? (): void => this.#wait(work, leftMs - STEP_MAX_MS) : work;
    this.#step = setTimeout(next, Math.min(leftMs, STEP_MAX_MS));
  }
}
