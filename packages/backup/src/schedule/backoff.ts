/** Spaces out retries of work that is polled. Each `holdOff` starts a pause, which doubles from `min` up to `max`. */

export class Backoff {
  readonly #limits: { readonly min: number; readonly max: number };
  #last: { readonly atMs: number; readonly pauseMs: number } | undefined;

  constructor(limits: { readonly min: number; readonly max: number }) {
    this.#limits = limits;
  }

  /** Whether the pause is over. It also ends if the clock has been set back. */
  isOver(nowMs: number): boolean {
    return this.#last === undefined || nowMs < this.#last.atMs || nowMs >= this.#last.atMs + this.#last.pauseMs;
  }

  holdOff(atMs: number): void {
    const { min, max } = this.#limits;
    this.#last = { atMs, pauseMs: Math.min(Math.max(min, 2 * (this.#last?.pauseMs ?? 0)), max) };
  }

  reset(): void {
    this.#last = undefined;
  }
}
