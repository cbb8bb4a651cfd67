/** An upper bound on how stale this agent's copy of its region is. */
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
