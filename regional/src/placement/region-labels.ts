/**
 * Labels a region's cached data for a `/placement` response. The `source` of cached data is `kept`. Its `grade` is
 * `fresh` while a router is still sending updates, and `stale` otherwise. Only uncached data is graded `live`.
 */
import type { PlacedRegion } from "@patina/placement";
import { aged, type AppSnapshot } from "@patina/view";

export function asStillUpdated(region: PlacedRegion, updateLagMs: number): PlacedRegion {
  return { ...region, grade: "fresh", source: "kept", ageMs: updateLagMs };
}

/** A worker's own region counts as cached too, if the worker has read it through a router. */
export function asReadThroughRouter(region: PlacedRegion, routerLagMs: number): PlacedRegion {
  const grade = region.grade === "live" ? "fresh" : region.grade;
  return { ...region, ageMs: Math.max(region.ageMs, routerLagMs), source: "kept", grade };
}

/** Labels a region of the cached `snapshot` after its updates have stopped. */
export function asLastKnown(region: PlacedRegion, snapshot: AppSnapshot, nowMs: number, reason: string): PlacedRegion {
  const wasAlreadyOutdated = region.ageMs > 0;
  if (wasAlreadyOutdated) return withPresentAge(region, snapshot, nowMs);
  // The region was receiving updates when the snapshot was built, so its age is how far those may lag by now.
  return { ...region, grade: "stale", source: "kept", ageMs: snapshot.ageMs(nowMs), note: reason };
}

/** A region that was 5 s old in a snapshot built 2 s ago is now 7 s old. A current region keeps the age 0. */
export function withPresentAge(region: PlacedRegion, snapshot: AppSnapshot, nowMs: number): PlacedRegion {
  return aged(region, nowMs - snapshot.madeMs);
}
