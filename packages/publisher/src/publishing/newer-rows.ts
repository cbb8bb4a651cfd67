/**
 * Decides when an agent may overwrite a row of the global index that is newer than the agent's own data.
 *
 * Suppose that the row says that `shop` went on standby at 12:05, while the agent's database says that `shop` has been
 * serving since 12:00. The row may be right, because the change of 12:05 may not have replicated to this agent yet. The
 * agent therefore waits for the change before it treats the row as wrong.
 */
import { type Hlc, hlcToMs, isUpFor, type Now } from "@patina/base";
import type { PlacementClass } from "../rows.ts";
import type { PublisherConfig } from "./config.ts";
import { seesMost } from "./quorum.ts";
import type { RegionView } from "./region-view.ts";

/** An index row whose change the agent is waiting for. */
export interface NewerRow {
  /** The row's timestamp. */
  readonly highWater: Hlc;
  /** When this agent first saw the row. */
  readonly sinceMs: number;
}

/**
 * Whether the agent may now overwrite the row. `understatesApp` is true if overwriting would raise the row's
 * `presenceLevel`, for example from standby to serving.
 */
export function isWaitOver(
  { view, config }: { readonly view: RegionView; readonly config: PublisherConfig },
  { highWater, sinceMs }: NewerRow,
  understatesApp: boolean,
  now: Now,
): boolean {
  // `settledMs`, 30 seconds by default, is the time that a change may need to reach every agent.
  const hasWaited = now.monotonicMs - sinceMs >= config.settledMs;
  // An agent with incomplete data, as on the smaller side of a network partition, may never receive the change. It may
  // therefore only raise the level. A level that is too high costs routers one request, whereas a level that is too low
  // hides a running app.
  if (!hasCompleteData(view)) return understatesApp && hasWaited;
  // The wait ends early if a much later change has already arrived. If the agent has a change of `blog` from 12:06, any
  // change of `shop` from 12:05 would have arrived too. `latestRegionTimestamp` is the newest change of any app.
  return hasWaited || hlcToMs(highWater) + config.settledMs < hlcToMs(view.latestRegionTimestamp());
}

/** True if no transaction is missing here, and most of the members are either alive or have stopped cleanly. */
function hasCompleteData(view: RegionView): boolean {
  if (view.hasGaps()) return false;
  const accountedFor = view.members().filter(({ state }) => isUpFor("completeness", state));
  return seesMost(view.voters(), new Set([view.nodeId, ...accountedFor.map(({ nodeId }) => nodeId)]));
}

/** Ranks how present an app is in a region: absent < standby < serving. */
export function presenceLevel(appClass: PlacementClass | undefined): number {
  if (appClass === undefined) return 0;
  return appClass === "standby" ? 1 : 2;
}
