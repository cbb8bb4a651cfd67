/**
 * A worker's `/placement` response lists an app's machines by region, and says how current each region's data is. These
 * functions label the data that comes from the worker's cache, which the API calls `source: "kept"`. The grades are:
 *
 *   live    not cached
 *   fresh   cached, and a router (a global index server) is still sending updates
 *   stale   cached, and the updates have stopped
 */
import type { PlacedRegion } from "@patina/placement";
import { withAddedAge, type AppSnapshot } from "@patina/view";

/** Labels a cached region that still gets updates. The region's age is the delay of those updates. */
export function asStillUpdated(region: PlacedRegion, ageOfUpdatesMs: number): PlacedRegion {
  return { ...region, grade: "fresh", source: "kept", ageMs: ageOfUpdatesMs };
}

/** Labels the worker's own region if the replica is stale and a router relays the data, which is `fresh` at best. */
export function asReadThroughRouter(region: PlacedRegion, ageOfRelayedDataMs: number): PlacedRegion {
  const grade = region.grade === "live" ? "fresh" : region.grade;
  return { ...region, ageMs: Math.max(region.ageMs, ageOfRelayedDataMs), source: "kept", grade };
}

/**
 * Labels a region whose updates have stopped. If the region was current until then, it becomes `stale`. Otherwise it
 * keeps its labels, and only its age grows. `snapshot` is the app's cached state, which contains `region`.
 */
export function asLastKnown(region: PlacedRegion, snapshot: AppSnapshot, nowMs: number, reason: string): PlacedRegion {
  // In a snapshot, `region.ageMs` is the region's age when the snapshot was built, and 0 means that it was current.
  const wasOutdatedWhenCached = region.ageMs > 0;
  if (wasOutdatedWhenCached) return withPresentAge(region, snapshot, nowMs);
  // The region was current until the updates stopped, so the region is now as far out of date as the whole snapshot.
  return { ...region, grade: "stale", source: "kept", ageMs: snapshot.ageMs(nowMs), note: reason };
}

/** Updates a region's age: 5 s in a snapshot built 2 s ago becomes 7 s. A current region keeps the age 0. */
export function withPresentAge(region: PlacedRegion, snapshot: AppSnapshot, nowMs: number): PlacedRegion {
  return withAddedAge(region, nowMs - snapshot.madeMs);
}
