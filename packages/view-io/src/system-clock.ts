/**
 * The real implementation of the `Clock` through which the `view` package reads the time and sets timers. Tests and
 * simulations use a virtual clock instead. Its timeouts do not keep the process running.
 */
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
