/**
 * An agent's catalog of all apps holds only a limited number of machines. If a region's machines exceed that limit, the
 * catalog drops the region, and this class decides when to load it again. The region will probably still be too large,
 * and send its machines in vain, so the pause is long.
 */

/**
 * The pause is a multiple of the last load's duration, so that a slow connection stays free for updates to the routers'
 * app index. A load that was rejected after 10 s is retried 200 s later.
 */
const RETRY_TOO_MANY = { minMs: 60_000, maxMs: 3_600_000, timesLoad: 20 } as const;

export class OversizeBackoff {
  /** If set, the catalog does not list the region's apps from a partial load, which may reach the limit again. */
  wasEverTooLarge = false;
  /** When the region's machines were requested. Undefined once they have arrived. */
  #loadStartedAtMs: number | undefined;
  #retryAtMs: number | undefined;

  constructor(loadStartedAtMs: number) {
    this.#loadStartedAtMs = loadStartedAtMs;
  }

  get isPaused(): boolean {
    return this.#retryAtMs !== undefined;
  }

  /** Call it when the region turns out to be too large. */
  pause(nowMs: number): void {
    const { minMs, maxMs, timesLoad } = RETRY_TOO_MANY;
    const loadMs = nowMs - (this.#loadStartedAtMs ?? nowMs);
    this.wasEverTooLarge = true;
    this.#retryAtMs = nowMs + Math.min(maxMs, Math.max(minMs, timesLoad * loadMs));
  }

  /** Ends a pause that is over, and starts timing the next load. */
  resumeIfDue(nowMs: number): void {
    if (this.#retryAtMs === undefined || nowMs < this.#retryAtMs) return;
    this.#loadStartedAtMs = nowMs;
    this.#retryAtMs = undefined;
  }

  noteLoadFinished(): void {
    this.#loadStartedAtMs = undefined;
  }
}
