/**
 * Measures for how long each region has had a single publisher. The two sides of a partition overwrite each other's heartbeat, so only a
 * router sees every change between them.
 */

/** A longer pause between two heartbeats proves nothing about its middle. */
const PAUSE_COUNTED_MS_MAX = 30_000;

interface Run {
  readonly api: string | undefined;
  readonly heardMs: number;
  readonly forMs: number;
}

export class SolePublishers {
  readonly #runs = new Map<string, Run>();

  /** Call it for each heartbeat, with the time of a monotonic clock. */
  note(region: string, api: string | undefined, nowMs: number): void {
    const run = this.#runs.get(region);
    const goesOn = run !== undefined && run.api === api;
    const forMs = goesOn ? run.forMs + Math.min(nowMs - run.heardMs, PAUSE_COUNTED_MS_MAX) : 0;
    this.#runs.set(region, { api, heardMs: nowMs, forMs });
  }

  forMs(region: string): number {
    return Math.floor(this.#runs.get(region)?.forMs ?? 0);
  }
}
