/** Upper bounds on how stale this agent's copy of its region is: as a whole, and for the apps of late workers. */
import { hlcToMs } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { systemNow } from "@patina/system";

/** The parts of a daemon that the age depends on. */
export interface AgeInputs extends Pick<Daemon, "hasSynced"> {
  readonly store: Pick<Daemon["store"], "highWater">;
}

/**
 * 0 once the agent has caught up. An agent that was away, or whose node id a newer process has taken, is as stale as the newest
 * change that it holds.
 */
export function ageMsOf({ store, hasSynced }: AgeInputs): number {
  if (hasSynced) return 0;
  return Math.max(1, Math.ceil(systemNow().wallMs - hlcToMs(store.highWater())));
}

/** 0 while the copy is current with most of its region. */
export function staleMsOf({ freshness }: Pick<Daemon, "freshness">): number {
  return msSince(freshness.staleSinceMs);
}

export function msSince(atMs: number | undefined): number {
  return atMs === undefined ? 0 : Math.max(1, Math.ceil(systemNow().monotonicMs - atMs));
}
