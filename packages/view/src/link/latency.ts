/**
 * Tracks the recent round-trip times of a link to a region or to the routers. The shortest time ranks regions by
 * nearness. The 95th percentile decides when a request is so slow that it is also sent to a second agent ("hedged").
 */
import type { LinkConfig } from "../config.js";

const SAMPLES_MAX = 64;
/** With fewer samples, no percentile is computed. */
const SAMPLES_MIN = 8;
/**
 * After the first `SAMPLES_MIN` samples, the statistics are recomputed only once per this many samples, because sorting
 * costs more than the rest of a request.
 */
const SORT_EVERY = 8;

export class Latency {
  readonly #samples: number[] = [];
  #next = 0;
  /** The shortest round trip reflects the distance regardless of load. Undefined before the first response. */
  shortestMs: number | undefined;
  p95Ms: number | undefined;

  note(ms: number): void {
    this.#samples[this.#next] = ms;
    this.#next = (this.#next + 1) % SAMPLES_MAX;
    if (this.#next % SORT_EVERY !== 0 && this.#samples.length > SAMPLES_MIN) return;
    const sorted = this.#samples.toSorted((a, b) => a - b);
    [this.shortestMs] = sorted;
    if (sorted.length >= SAMPLES_MIN) this.p95Ms = sorted[Math.ceil(sorted.length * 0.95) - 1];
  }

  /** How long to wait for an agent before another one is asked as well. */
  hedgeMs({ hedgeMs, hedgeMinMs, askTimeoutMs }: LinkConfig): number {
    const { p95Ms, shortestMs = 0 } = this;
    const usualMs = p95Ms === undefined ? hedgeMs + shortestMs : p95Ms * 1.5;
    return Math.min(Math.max(usualMs, hedgeMinMs), askTimeoutMs / 2);
  }
}
