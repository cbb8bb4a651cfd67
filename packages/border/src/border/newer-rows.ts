/**
 * Decides how long a region's publishing agent waits before it overwrites a row of the global index that is newer than
 * its own data. The row may be right, because the change behind it may not have replicated to this agent yet.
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
 * Whether no change that could explain the row is going to arrive. `understatesApp` means that the row shows less
 * than is running here, for example `standby` for an app that is serving.
 */
export function isWaitOver(
  { view, config }: { readonly view: RegionView; readonly config: BorderConfig },
  { highWater, sinceMs }: NewerRow,
  understatesApp: boolean,
  now: Now,
): boolean {
  const hasWaited = now.monotonicMs - sinceMs >= config.settledMs;
  // The smaller side of a network partition may add apps, but must not remove those that only the larger side has.
  // A superfluous row only costs routers one request, whereas a missing row hides an app.
  if (!hasCompleteData(view)) return understatesApp && hasWaited;
  // There is no need to wait if this agent already has changes that are more than `settledMs` later than the row.
  return hasWaited || hlcToMs(highWater) + config.settledMs < hlcToMs(view.regionHighWater());
}

/** True if no transaction is missing here, and most of the members are either alive or have stopped cleanly. */
function hasCompleteData(view: RegionView): boolean {
  if (view.hasGaps()) return false;
  const accountedFor = view.members().filter(({ state }) => isUpFor("completeness", state));
  return seesMost(view.voters(), new Set([view.nodeId, ...accountedFor.map(({ nodeId }) => nodeId)]));
}

/** Ranks how much of an app is running: absent < standby < serving. */
export function presenceLevel(appClass: PlacementClass | undefined): number {
  if (appClass === undefined) return 0;
  return appClass === "standby" ? 1 : 2;
}
