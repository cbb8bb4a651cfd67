/**
 * Stops a region from removing too many apps from the global index within a sliding time window. If many apps seem
 * to disappear at once, it is more likely that the publisher's data is wrong than that they have stopped. The apps then
 * stay in the index until an operator confirms that they are gone.
 */
import type { SummaryConfig } from "./config.ts";

export class Brake {
  readonly #config: SummaryConfig;
  /** The removals within the window, oldest first. `apps` is the number of apps that were removed at that time. */
  #recent: { readonly atMs: number; readonly apps: number }[] = [];

  constructor(config: SummaryConfig) {
    this.#config = config;
  }

  /** Whether `apps` more apps may be removed now. `advertised` is how many apps the region has in the index. */
  allows(apps: number, advertised: number, nowMs: number): boolean {
    const { withdrawFloor, withdrawFractionMax, brakeWindowMs } = this.#config;
    this.#recent = this.#recent.filter(({ atMs }) => nowMs < atMs + brakeWindowMs);
    const alreadyRemoved = this.#recent.reduce((sum, removal) => sum + removal.apps, 0);
    const total = alreadyRemoved + apps;
    // By default, fewer than 10 removals a minute are always allowed. Otherwise, at most 20% of the apps may go,
    // counted before the window's removals.
    return total < withdrawFloor || total <= (advertised + alreadyRemoved) * withdrawFractionMax;
  }

  recordRemovals(apps: number, nowMs: number): void {
    const last = this.#recent.at(-1);
    if (last?.atMs === nowMs) this.#recent[this.#recent.length - 1] = { atMs: nowMs, apps: last.apps + apps };
    else this.#recent.push({ atMs: nowMs, apps });
  }

  /** An operator has confirmed, so earlier removals no longer count. */
  reset(): void {
    this.#recent = [];
  }

  /** When the oldest removal leaves the window, so that more may be allowed. */
  get oldestExpiresAtMs(): number {
    return (this.#recent[0]?.atMs ?? Infinity) + this.#config.brakeWindowMs;
  }
}
