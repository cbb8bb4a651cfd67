/**
 * Runs all periodic jobs of a thread from one shared timer, which fires once a second. Waking an idle process costs
 * more than most of these jobs, so separate timers would waste CPU time.
 */
import { monotonicMs } from "./clock.ts";

export type Stop = () => void;

interface Job {
  readonly seconds: number;
  readonly work: () => void;
  /** The seconds until the job's next run. */
  left: number;
}

/** Starts a clock that calls back every second. */
type EachSecond = (tick: () => void) => Stop;

export class Repeater {
  readonly #eachSecond: EachSecond;
  readonly #jobs = new Set<Job>();
  #stopClock: Stop | undefined;

  constructor(eachSecond: EachSecond) {
    this.#eachSecond = eachSecond;
  }

  everySeconds(seconds: number, work: () => void): Stop {
    const job = { seconds, work, left: seconds };
    this.#jobs.add(job);
    this.#stopClock ??= this.#eachSecond(() => this.#tick());
    return () => {
      this.#jobs.delete(job);
      if (this.#jobs.size > 0) return;
      this.#stopClock?.();
      this.#stopClock = undefined;
    };
  }

  #tick(): void {
    for (const job of this.#jobs) {
      if (--job.left > 0) continue;
      job.left = job.seconds;
      job.work();
    }
  }
}

/** The real timer functions. A test that fakes timers for a while would otherwise stop the shared timer permanently. */
const { setInterval, clearInterval } = globalThis;

/** A thread whose shared timer has not fired for this long has been stalled. */
const STALLED_AFTER_MS = 2000;
let lastTickMs = Infinity;

const shared = new Repeater((tick) => {
  lastTickMs = monotonicMs();
  const timer = setInterval(() => {
    lastTickMs = monotonicMs();
    tick();
  }, 1000).unref();
  return () => {
    clearInterval(timer);
    lastTickMs = Infinity;
  };
});

/** Whether the thread has been stalled, and has not run its periodic jobs since. */
export function hasOverdueJobs(): boolean {
  return monotonicMs() - lastTickMs >= STALLED_AFTER_MS;
}

/**
 * Calls `work` at the given interval, until the returned function is called. The first call may be up to a second
 * early, and time in which the thread is stalled does not count. The timer does not keep the process alive.
 */
export function everySeconds(seconds: number, work: () => void): Stop {
  return shared.everySeconds(seconds, work);
}

/**
 * Like `everySeconds`, for asynchronous work. A run is skipped while the previous one is unfinished. `work` must not
 * reject.
 */
export function everySecondsWithoutOverlap(seconds: number, work: () => Promise<void>, repeat = everySeconds): Stop {
  let isRunning = false;
  return repeat(seconds, () => {
    if (isRunning) return;
    isRunning = true;
    void work().finally(() => (isRunning = false));
  });
}
