/**
 * Decides how long an app stays in the global index after it disappears from a region. An app that disappears
 * repeatedly ("flaps") stays published for longer each time, so that it does not keep rewriting the index. BGP's flap
 * damping (RFC 2439) hides a flapping route instead, which would prolong the outage.
 */
import type { SummaryConfig } from "./config.ts";

interface Flaps {
  readonly count: number;
  readonly atMs: number;
}

export class Damping {
  readonly #config: SummaryConfig;
  readonly #flaps = new Map<string, Flaps>();

  constructor(config: SummaryConfig) {
    this.#config = config;
  }

  /** The removal's delay starts at `holdDownMs`, and doubles for each recent, earlier flap beyond `flapsFree`. */
  recordFlapAndGetDelayMs(app: string, nowMs: number): number {
    const { flapsFree, flapHalfLifeMs, flappersMax, holdDownMs, holdDownMaxMs } = this.#config;
    const before = this.#flaps.get(app);
    const decayedCount = before === undefined ? 0 : before.count * 0.5 ** ((nowMs - before.atMs) / flapHalfLifeMs);
    this.#flaps.delete(app); // Keeps the map ordered by the last flap.
    this.#flaps.set(app, { count: decayedCount + 1, atMs: nowMs });
    if (this.#flaps.size > flappersMax) this.#forgetOldest();
    return Math.min(holdDownMaxMs, holdDownMs * 2 ** Math.max(0, decayedCount - flapsFree));
  }

  #forgetOldest(): void {
    for (const oldest of this.#flaps.keys()) {
      this.#flaps.delete(oldest);
      return;
    }
  }
}
