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

const SECOND_MS = 1000;

const jobs = new Set<Job>();
let timer: NodeJS.Timeout | undefined;

/** The first call may come up to a second early. Seconds in which the thread stalls do not count. The timer keeps no process alive. */
export function everySeconds(seconds: number, work: () => void): Stop {
  const job = { seconds, work, left: seconds };
  jobs.add(job);
  timer ??= setTimeout(tick, SECOND_MS).unref();
  return () => {
    jobs.delete(job);
    if (jobs.size > 0) return;
    clearTimeout(timer);
    timer = undefined;
  };
}

/** Like `everySeconds`, for work that takes a while. A call is left out while the last one still runs. `work` must not reject. */
export function everySecondsAlone(seconds: number, work: () => Promise<void>): Stop {
  let isRunning = false;
  return everySeconds(seconds, () => {
    if (isRunning) return;
    isRunning = true;
    void work().finally(() => (isRunning = false));
  });
}

function tick(): void {
  timer = setTimeout(tick, SECOND_MS).unref();
  for (const job of jobs) {
    if (--job.left > 0) continue;
    job.left = job.seconds;
    job.work();
  }
}
