/** The clock of one simulated process. Its timers end with the process. */
import type { Clock } from "@patina/view";
import type { TierWorld } from "../world/tier-world.ts";

export function processClock(world: TierWorld, isRunning: () => boolean): Clock {
  return {
    now: () => world.now(undefined),
    monotonicMs: () => world.now(undefined).monotonicMs,
    after(ms, run) {
      let isCancelled = false;
      world.after(ms, "timer", () => (isCancelled || !isRunning() ? undefined : run()));
      return () => void (isCancelled = true);
    },
  };
}
