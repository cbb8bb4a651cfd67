/** Limits how often an agent announces its `Freshness` (how far its replica lags), which it measures every second. */
import type { Freshness } from "./verdict.js";

/**
 * Listeners compute ages from the last published time. A lagging replica publishes a new time after this much progress.
 */
const REPUBLISH_AFTER_MS = 5000;

/** Whether freshness has changed enough to be worth notifying everything that depends on it. */
export function isSignificantChange(before: Freshness, after: Freshness): boolean {
  const hasMoved = (from: number | undefined, to: number | undefined): boolean => {
    if (from === undefined || to === undefined) return from !== to;
    // A step backwards always counts, because listeners would otherwise understate the age.
    return to < from || to - from > REPUBLISH_AFTER_MS;
  };
  return (
    hasMoved(before.staleSinceMs, after.staleSinceMs) ||
    // `late` has the lagging members, each with the time up to which its writes have arrived.
    before.late.size !== after.late.size ||
    [...after.late].some(([node, atMs]) => hasMoved(before.late.get(node), atMs)) ||
    // Any change of a flag or of a list of members counts.
    before.isStuck !== after.isStuck ||
    before.isUneven !== after.isUneven ||
    before.stalled.join() !== after.stalled.join() ||
    before.stuck.join() !== after.stuck.join()
  );
}
