/**
 * Decides whether an agent's main thread has been blocked for so long that the process must be restarted. The
 * membership thread calls it regularly with the delay of the main thread's heartbeat. If that call is itself late, the
 * whole process was paused, as in a suspended virtual machine, and the time does not count.
 */
export interface WatchdogConfig {
  /** If the main thread is blocked for longer than this, the process aborts, so that its supervisor restarts it. */
  readonly abortAfterMs: number;
}

export const defaultWatchdogConfig: WatchdogConfig = { abortAfterMs: 60_000 };

/** If the time between two rounds exceeds the usual interval by this factor, the whole process was paused. */
const LATE_FACTOR = 2;

export class Watchdog {
  readonly #config: WatchdogConfig & { readonly everyMs: number };
  #lastRoundMs: number | undefined;
  /** When the last pause of the whole process ended. Heartbeats that were missed before then do not count. */
  #excusedUntilMs = -Infinity;

  /** `everyMs` is the usual time between two rounds. */
  constructor(config: WatchdogConfig & { readonly everyMs: number }) {
    this.#config = config;
  }

  /**
   * Runs one round. `overdueMs` is how long the main thread's heartbeat is overdue. In the result, `lagMs` is the part
   * of that time which counts, and `isWedged` is true if it exceeds the limit.
   */
  round(nowMs: number, overdueMs: number): { readonly lagMs: number; readonly isWedged: boolean } {
    const { everyMs, abortAfterMs } = this.#config;
    if (this.#lastRoundMs !== undefined && nowMs - this.#lastRoundMs > everyMs * LATE_FACTOR) {
      this.#excusedUntilMs = nowMs;
    }
    this.#lastRoundMs = nowMs;
    const lagMs = Math.max(0, Math.min(overdueMs, nowMs - this.#excusedUntilMs));
    return { lagMs, isWedged: lagMs > abortAfterMs };
  }
}
