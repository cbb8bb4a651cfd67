/**
 * Builds a worker's `/placement` response from the regions in which an app was found. It orders the regions by
 * distance, limits their machines, and adds the lookup's result and its endpoint list.
 */
import type { EndpointRules } from "@patina/endpoints";
import {
  isWhole,
  type KnownApp,
  nearestFirst,
  type PlacedRegion,
  type Placement,
  type Question,
  withAtMost,
  withEndpoints,
} from "@patina/placement";
import type { View } from "@patina/view";

const INSTANCES_MAX = 1000;

export interface PlacementContext {
  /** This worker's region. */
  readonly region: string;
  readonly rules: EndpointRules;
  /** The worker's cache of apps, which also has the regions' locations. */
  readonly view: View;
}

/** Whether every region is accounted for, which ones are not, and whether further regions are worth waiting for. */
type Coverage = Pick<Placement, "complete" | "missing"> & Pick<KnownApp, "expectsNoOtherRegion">;

export function buildPlacement(
  { region: ownRegion, rules, view }: PlacementContext,
  app: string,
  foundIn: readonly PlacedRegion[],
  coverage: Coverage,
  { near, regions: requestedRegions }: Pick<Question, "near" | "regions"> = {},
): Placement {
  const { missing, expectsNoOtherRegion } = coverage;
  const ordered = nearestFirst(foundIn, near ?? ownRegion, (it) => view.regions.get(it));
  const regions = ordered.map((it) => withAtMost(it, INSTANCES_MAX, rules));
  const complete = coverage.complete && regions.every(isWhole);
  const resultIfEmpty = complete ? "absent" : "unknown";
  const result = regions.length > 0 ? "found" : resultIfEmpty;
  const placement = { app, result, complete, regions, missing } as const;
  return withEndpoints(
    { placement, expectsNoOtherRegion },
    { near, regions: requestedRegions },
    { rules, places: view.regions, ownRegion },
  );
}
