/**
 * Builds a worker's `/placement` response from the regions in which an app was found. It orders the regions by
 * distance, limits their machines, and adds the lookup's result and its endpoint list.
 */
import type { EndpointRules } from "@patina/endpoints";
import {
  hasAllMachineData,
  type KnownApp,
  nearestFirst,
  type PlacedRegion,
  type Placement,
  type EndpointSelection,
  withAtMostMachines,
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

/**
 * How much of the fleet the lookup has covered:
 * - `complete`: every region is accounted for, so an app that was found nowhere is absent.
 * - `missing`: the regions that did not respond.
 * - `expectsNoOtherRegion`: the app is unlikely to run in further regions, although no router confirms that now.
 */
type Coverage = Pick<Placement, "complete" | "missing"> & Pick<KnownApp, "expectsNoOtherRegion">;

export function buildPlacement(
  { region: ownRegion, rules, view }: PlacementContext,
  app: string,
  foundIn: readonly PlacedRegion[],
  coverage: Coverage,
  { near, regions: requestedRegions }: Pick<EndpointSelection, "near" | "regions"> = {},
): Placement {
  const { missing, expectsNoOtherRegion } = coverage;
  const ordered = nearestFirst(foundIn, near ?? ownRegion, (it) => view.regions.get(it));
  const regions = ordered.map((it) => withAtMostMachines(it, INSTANCES_MAX, rules));
  // The response is also incomplete if any machines or values were left out, for example by the limit above.
  const complete = coverage.complete && regions.every(hasAllMachineData);
  const resultIfEmpty = complete ? "absent" : "unknown";
  const result = regions.length > 0 ? "found" : resultIfEmpty;
  const placement = { app, result, complete, regions, missing } as const;
  return withEndpoints(
    { placement, expectsNoOtherRegion },
    { near, regions: requestedRegions },
    { rules, places: view.regions, ownRegion },
  );
}
