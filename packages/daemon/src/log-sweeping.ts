/**
 * Schedules the database's housekeeping, which removes obsolete entries from the replication log, among other things.
 * Each small batch of this work is a _sweep_. Sweeps run in the main thread, so they are paced to use at most about a
 * 25th of its time, and lookups stay fast.
 */
import { everySeconds, monotonicMs, type Stop } from "@patina/system";

/** The number of log entries in one sweep, which is about two milliseconds of work. */
export const SWEEP_ENTRIES = 200;
const SWEEP_EVERY_MS = 50;
/** A pause lasts this many times as long as the sweep before it. */
const PAUSE_PER_SWEEP = 25;
/** Limits the pause. Otherwise a process that was frozen for an hour in the middle of a sweep would pause for a day. */
const PAUSE_MAX_MS = 5000;

/** The pause after a sweep that took `tookMs`. */
export function sweepPauseMs(tookMs: number): number {
  return Math.min(PAUSE_MAX_MS, Math.max(SWEEP_EVERY_MS, PAUSE_PER_SWEEP * tookMs));
}

/** Calls `sweep` every second, and more often while it returns true because work is left. */
export function startSweeping(sweep: () => boolean): Stop {
  // The timer is set only while work is left. The check that runs every second does nothing during that time.
  let pauseTimer: NodeJS.Timeout | undefined;
  const run = (): void => {
    const startMs = monotonicMs();
    pauseTimer = sweep() ? setTimeout(run, sweepPauseMs(monotonicMs() - startMs)) : undefined;
  };
  const stop = everySeconds(1, () => (pauseTimer === undefined ? run() : undefined));
  return () => {
    stop();
    clearTimeout(pauseTimer);
  };
}
