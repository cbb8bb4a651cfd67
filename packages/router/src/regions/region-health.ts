/** What this router has measured of each region: its round trips, and whether it answers. */
import type { RouterConfig } from "../config.js";
import { Breaker, type BreakerState } from "./breaker.js";
import { Latency } from "./latency.js";

interface Seen {
  readonly breaker: Breaker;
  readonly latency: Latency;
  /** The region's generation when it last failed to answer. */
  failedIn: number;
}

export class RegionHealth {
  readonly #config: RouterConfig;
  /** The region heard of least recently comes first. */
  readonly #seenByRegion = new Map<string, Seen>();

  constructor(config: RouterConfig) {
    this.#config = config;
  }

  /** A restored region is asked at once: its earlier silence is over, and its last known machines no longer count. */
  admit(region: string, nowMs: number, generation = 0): boolean {
    const seen = this.#seenByRegion.get(region);
    return seen === undefined || generation > seen.failedIn || seen.breaker.admit(nowMs);
  }

  stateOf(region: string, nowMs: number): BreakerState {
    return this.#seenByRegion.get(region)?.breaker.state(nowMs) ?? "closed";
  }

  /** The smoothed mean; undefined for a region that never answered. */
  rttMs(region: string): number | undefined {
    return this.#seenByRegion.get(region)?.latency.smoothMs;
  }

  /** How long to wait for an agent before asking another one as well. */
  hedgeAfterMs(region: string): number {
    const { hedgeMs, hedgeMinMs, askTimeoutMs } = this.#config;
    const p95Ms = this.#seenByRegion.get(region)?.latency.p95Ms ?? hedgeMs;
    return Math.min(Math.max(p95Ms, hedgeMinMs), askTimeoutMs / 2);
  }

  /** An agent has answered. `tookMs` is undefined when the time does not reflect the region's speed. */
  onAnswer(region: string, tookMs: number | undefined): void {
    const { breaker, latency } = this.#of(region);
    breaker.onAnswer();
    if (tookMs !== undefined) latency.note(tookMs);
  }

  /** No agent of the region has answered. */
  onFailure(region: string, nowMs: number, generation = Infinity): void {
    const seen = this.#of(region);
    seen.failedIn = generation;
    seen.breaker.onFailure(nowMs);
  }

  #of(region: string): Seen {
    const seen = this.#seenByRegion.get(region) ?? {
      breaker: new Breaker(this.#config),
      latency: new Latency(this.#config),
      failedIn: Infinity,
    };
    this.#seenByRegion.delete(region);
    this.#seenByRegion.set(region, seen);
    const [oldest] = this.#seenByRegion.keys();
    if (this.#seenByRegion.size > this.#config.regionsMax && oldest !== undefined) this.#seenByRegion.delete(oldest);
    return seen;
  }
}
