/**
 * One agent of each region publishes the region's apps to the global index, and corrects the rows that are wrong there.
 * Suppose that a row says that `shop` went on standby at 12:05, while this agent's last change of `shop`, from 12:00,
 * says that it is serving. The row may be right, because the change may not have replicated to this agent yet. This
 * file decides how long the agent waits for such a change.
 */
import { type Hlc, hlcToMs, isUpFor, type Now } from "@patina/base";
import type { PlacementClass } from "../rows.js";
import type { BorderConfig } from "./config.js";
import { seesMost } from "./quorum.js";
import type { RegionView } from "./region-view.js";

/** The row's timestamp (`highWater`), and when this agent first saw the row. */
export interface NewerRow {
  readonly highWater: Hlc;
  readonly sinceMs: number;
}

/**
 * Whether the agent may now overwrite the row. `view` is its data about its region. `understatesApp` means that the row
 * shows less than is running here, as in the example above.
 */
export function isWaitOver(
  { view, config }: { readonly view: RegionView; readonly config: BorderConfig },
  { highWater, sinceMs }: NewerRow,
  understatesApp: boolean,
  now: Now,
): boolean {
  // `settledMs`, 30 seconds by default, is the time that a change may need to reach every agent.
  const hasWaited = now.monotonicMs - sinceMs >= config.settledMs;
  // An agent with incomplete data, as on the smaller side of a network partition, may add apps but never remove them.
  // A superfluous row only costs routers one request, whereas a missing row hides an app.
  if (!hasCompleteData(view)) return understatesApp && hasWaited;
  // The wait can be skipped for an old row. `regionHighWater` is the time of this agent's newest change of any app. If
  // a change of `blog` from 12:06 is already here, a change of `shop` from 12:05 would have arrived too.
  return hasWaited || hlcToMs(highWater) + config.settledMs < hlcToMs(view.regionHighWater());
}

/** True if no transaction is missing here, and most of the members are either alive or have stopped cleanly. */
function hasCompleteData(view: RegionView): boolean {
  if (view.hasGaps()) return false;
  const accountedFor = view.members().filter(({ state }) => isUpFor("completeness", state));
  return seesMost(view.voters(), new Set([view.nodeId, ...accountedFor.map(({ nodeId }) => nodeId)]));
}

/** Ranks absent < standby < serving. The caller compares these ranks to compute `understatesApp`. */
export function presenceLevel(appClass: PlacementClass | undefined): number {
  if (appClass === undefined) return 0;
  return appClass === "standby" ? 1 : 2;
}
