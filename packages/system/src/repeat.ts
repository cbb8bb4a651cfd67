/**
 * One timer for all regular work of a thread. Waking an idle process costs more than most of that work, so it wakes once a second
 * for all of it.
 */
export type Stop = () => void;

interface Job {
  readonly seconds: number;
  readonly work: () => void;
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

/** Taken once: the timer is shared, so a test that fakes timers for a while must not stop it for all later work. */
const { setInterval, clearInterval } = globalThis;

const shared = new Repeater((tick) => {
  const timer = setInterval(tick, 1000).unref();
  return () => clearInterval(timer);
});

/** The first call may come up to a second early. Seconds in which the thread stalls do not count. The timer keeps no process alive. */
export function everySeconds(seconds: number, work: () => void): Stop {
  return shared.everySeconds(seconds, work);
}

/** Like `everySeconds`, for work that takes a while. A call is left out while the last one still runs. `work` must not reject. */
export function everySecondsAlone(seconds: number, work: () => Promise<void>, repeat = everySeconds): Stop {
  let isRunning = false;
  return repeat(seconds, () => {
    if (isRunning) return;
    isRunning = true;
    void work().finally(() => (isRunning = false));
  });
}
