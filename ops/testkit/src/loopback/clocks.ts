/** Makes the clocks of this thread jump with the fleet's. Timers keep their real length, and so does the watchdog's clock. */
import type { Stats } from "node:fs";
import files from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { aheadMs, type Conditions, sinceBootMs } from "./conditions.ts";

/** `ip` is the address of this host on loopback, whose wall clock may also be wrong. */
export function followClocks(conditions: () => Conditions, ip = ""): void {
  const [realWallMs, realMonotonicMs] = [Date.now, performance.now.bind(performance)];
  const fleetMs = (realMs: number): number => realMs + aheadMs(conditions(), realMs);
  // On the real network, this host's wall clock may be wrong already, and a skip must not depend on it.
  const skippedMs = (): number =>
    aheadMs(conditions(), conditions().bootMs + sinceBootMs()) - (conditions().pauses?.[ip] ?? 0);
  const aheadAtStartMs = skippedMs();
  const { bootMs } = conditions();
  let [wrongMs, isWallFaked] = [0, false];
  // Time passes between two pieces of work. A release that rests in proportion to its work would otherwise rest for days.
  let aheadInTurnMs: number | undefined;
  const endTurn = (): void => (aheadInTurnMs = undefined);
  const settled = Promise.resolve(); // Much cheaper than `queueMicrotask`, and every answer of an agent reads a clock.
  const aheadNowMs = (): number => {
    if (aheadInTurnMs !== undefined) return aheadInTurnMs;
    void settled.then(endTurn);
    wrongMs = conditions().clocks[ip] ?? 0;
    isWallFaked = conditions().isWallFaked === true;
    return (aheadInTurnMs = skippedMs());
  };
  // libfaketime follows a skip a second late, and both clocks have to jump at once.
  Date.now = () => aheadNowMs() + (isWallFaked ? Math.floor(bootMs + sinceBootMs()) : realWallMs()) + wrongMs;
  performance.now = () => realMonotonicMs() + aheadNowMs() - aheadAtStartMs;
  globalThis.Date = new Proxy(Date, {
    construct: (real, args, target) => Reflect.construct(real, args.length === 0 ? [Date.now()] : args, target),
  });
  // A checkpoint store in a directory takes its time, and the age of its objects, from the times of files.
  files.stat = new Proxy(files.stat, {
    apply: async (stat, self, args) => {
      const stats = (await Reflect.apply(stat, self, args)) as Stats;
      if (typeof stats.mtimeMs === "number") stats.mtimeMs = fleetMs(stats.mtimeMs);
      return stats;
    },
  });
  syncBuiltinESMExports();
}
