/**
 * Finds the data about an app that is too old for a lookup such as `?max_age=5`, so that the response can omit it. It
 * omits as little as possible: if only one worker's changes arrive 30 s late, the rest of its region is still served.
 */
import type { Placement, TooOld } from "@patina/placement";

interface AppWithAge {
  readonly placement: Pick<Placement, "regions" | "missing">;
  /** How far out of date the data from these regions may be. */
  ageMs(nowMs: number, regions: readonly string[], ignoreLateWorkersIn?: readonly string[]): number;
}

/** Examines the `wanted` regions, or by default all. */
export function findTooOld(app: AppWithAge, nowMs: number, maxAgeMs: number, wanted?: readonly string[]): TooOld[] {
  const { regions, missing } = app.placement;
  return regions.flatMap(({ region, source, lateWorkers }): TooOld[] => {
    const isWanted = wanted === undefined || wanted.includes(region);
    if (!isWanted || app.ageMs(nowMs, [region]) <= maxAgeMs) return [];
    const wholeRegion = [{ region }];
    // If a region is unreachable or its agent is stale, all its data is old, whichever workers it reported as late.
    const isRegionResponding = source === "region" && !missing.some((it) => it.region === region);
    if (!isRegionResponding || lateWorkers === undefined) return wholeRegion;
    const ignoreLateWorkersIn = [region];
    const areOtherWorkersRecent = app.ageMs(nowMs, [region], ignoreLateWorkersIn) <= maxAgeMs;
    return areOtherWorkersRecent ? [{ region, workers: lateWorkers }] : wholeRegion;
  });
}
