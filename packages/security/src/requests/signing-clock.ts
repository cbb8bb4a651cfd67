/**
 * Provides the timestamps for a member's signed requests. Receivers reject a request that is not newer than the
 * previous one. The timestamps therefore keep increasing if the member sends two requests in one millisecond, or if its
 * clock is set back slightly. Otherwise, they follow the wall clock.
 */

/**
 * How far the timestamps may run ahead of the wall clock, which is half of what receivers tolerate. After a larger step
 * back, they follow the wall clock again, since the earlier requests were probably being rejected anyway.
 */
export const LEAD_MAX_MS = 30_000;

export class SigningClock {
  #lastMs = Number.NEGATIVE_INFINITY;

  /**
   * Returns a time in whole milliseconds that is later than the previous one, unless that was far ahead of the wall
   * clock.
   */
  tick(wallMs: number): number {
    const wall = Math.floor(wallMs);
    const isSlightlyAhead = this.#lastMs >= wall && this.#lastMs - wall < LEAD_MAX_MS;
    this.#lastMs = isSlightlyAhead ? this.#lastMs + 1 : wall;
    return this.#lastMs;
  }
}
