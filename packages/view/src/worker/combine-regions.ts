/**
 * Decides what a worker's lookup says, given the app's state in the worker's own region and in the others. An app is
 * `absent` only if every region is accounted for. For example, if iad does not have `shop` and no router responds, a
 * worker in iad answers `unknown`.
 */
import { hasAllMachineData, type PlacedRegion } from "@patina/placement";
import type { SnapshotData } from "../app-snapshot.js";
import type { OtherRegions } from "./other-regions.js";

/** `regions` are all those in which the app was found. `own.failure` is set if the own region may have more. */
export function combineRegions(
  app: string,
  regions: readonly PlacedRegion[],
  own: { readonly name: string; readonly failure: string | undefined },
  others: OtherRegions,
): SnapshotData["placement"] {
  const missing = [...others.missing];
  if (own.failure !== undefined) missing.unshift({ region: own.name, reason: own.failure });
  const knowsWhereAppMayRun = others.isWhole === true;
  // If the app is very large, a region may have left out machines or values, which also makes the result incomplete.
  const complete = knowsWhereAppMayRun && missing.length === 0 && regions.every(hasAllMachineData);
  if (regions.length > 0) return { app, result: "found", complete, regions, missing };
  return { app, result: complete ? "absent" : "unknown", complete, regions, missing };
}
