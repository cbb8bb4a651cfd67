/**
 * Measures how long the main thread has been blocked, from another thread. If this thread was late as well, the whole process
 * was paused, and the time does not count.
 */
export interface WatchdogConfig {
  /** A main thread that is blocked for longer ends the process, so that its supervisor restarts it. */
  readonly abortAfterMs: number;
}

export const defaultWatchdogConfig: WatchdogConfig = { abortAfterMs: 60_000 };

/** A round that is this many times late shows that the whole process was paused. */
const LATE_FACTOR = 2;

export class Watchdog {
  readonly #config: WatchdogConfig & { readonly everyMs: number };
  #lastRoundMs: number | undefined;
  /** Silence before this time does not count. */
  #excusedUntilMs = -Infinity;

  /** `everyMs` is the usual time between two rounds. */
  constructor(config: WatchdogConfig & { readonly everyMs: number }) {
    this.#config = config;
  }

  /** Called regularly. `silentMs` is how long the main thread's signal is overdue; `lagMs` is the part of it that counts. */
  round(nowMs: number, silentMs: number): { readonly lagMs: number; readonly isWedged: boolean } {
    const { everyMs, abortAfterMs } = this.#config;
    if (this.#lastRoundMs !== undefined && nowMs - this.#lastRoundMs > everyMs * LATE_FACTOR) {
      this.#excusedUntilMs = nowMs;
    }
    this.#lastRoundMs = nowMs;
    const lagMs = Math.max(0, Math.min(silentMs, nowMs - this.#excusedUntilMs));
    return { lagMs, isWedged: lagMs > abortAfterMs };
  }
}
