/** The real time and timers for links and views. */
import { monotonicMs, systemNow } from "@patina/system";
import type { Clock } from "@patina/view";

export const systemClock: Clock = {
  now: systemNow,
  monotonicMs,
  after(ms, run) {
    if (ms <= 0) {
      const immediate = setImmediate(run);
      return () => clearImmediate(immediate);
    }
    const timer = setTimeout(run, ms).unref();
    return () => clearTimeout(timer);
  },
};
