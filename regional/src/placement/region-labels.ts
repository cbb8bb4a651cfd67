/**
 * A worker's `/placement` response lists an app's machines by region, and says how current each region's data is. These
 * functions label the data that comes from the worker's cache, which the API calls `source: "kept"`. The grades are:
 *
 *   live    not cached
 *   fresh   cached, and a router (a global index server) is still sending updates
 *   stale   cached, and the updates have stopped
 */
import type { PlacedRegion } from "@patina/placement";
import { aged, type AppSnapshot } from "@patina/view";

/** Data that still gets updates is only as old as their delay. */
export function asStillUpdated(region: PlacedRegion, updateLagMs: number): PlacedRegion {
  return { ...region, grade: "fresh", source: "kept", ageMs: updateLagMs };
}

/** A worker whose replica lags reads even its own region through a router. That data is then `fresh` at best. */
export function asReadThroughRouter(region: PlacedRegion, routerLagMs: number): PlacedRegion {
  const grade = region.grade === "live" ? "fresh" : region.grade;
  return { ...region, ageMs: Math.max(region.ageMs, routerLagMs), source: "kept", grade };
}

/** Labels a region whose updates have stopped. `snapshot` is the app's cache entry, from which `region` was taken. */
export function asLastKnown(region: PlacedRegion, snapshot: AppSnapshot, nowMs: number, reason: string): PlacedRegion {
  // Inside the cache, `region.ageMs` is the age when the entry was built, and is 0 if the region was current then.
  const wasOutdatedWhenCached = region.ageMs > 0;
  if (wasOutdatedWhenCached) return withPresentAge(region, snapshot, nowMs);
  // The region stayed current until the updates stopped. `snapshot.ageMs` says how far behind they may be by now.
  return { ...region, grade: "stale", source: "kept", ageMs: snapshot.ageMs(nowMs), note: reason };
}

/** A region that was 5 s old in a snapshot built 2 s ago is now 7 s old. A current region keeps the age 0. */
export function withPresentAge(region: PlacedRegion, snapshot: AppSnapshot, nowMs: number): PlacedRegion {
  return aged(region, nowMs - snapshot.madeMs);
}
