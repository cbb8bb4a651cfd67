/** Compares what two agents' lists of an app lack. An agent that is stale or cut off must not replace a current one, or hold on to a watch. */
import type { EndpointList, PlacedRegion, Placement } from "./placement.js";

export type Listing = Partial<
  Pick<Placement, "complete" | "endpoints" | "missing" | "regions"> & Pick<EndpointList, "ageMs">
>;

/** Of two lists with the same gaps, one is better if it is younger by this much. Half of it still counts as equal, so that no watch flaps. */
export const YOUNGER_BY_MS = 10_000;

const INCOMPLETE = "incomplete list";
const NO_LIST = "no list";
/** Agents write a name in parentheses for regions that they cannot name, as when no router answers. */
const UNNAMED = "unnamed regions";

export function isCurrent({ grade }: PlacedRegion): boolean {
  return grade !== "stale" && grade !== "expired";
}

export function gapsOf({ complete, endpoints, missing = [], regions = [] }: Listing): string[] {
  const stale = regions.filter(({ grade }) => grade === "stale");
  return [
    ...[...missing, ...stale].map(({ region }) => (region.startsWith("(") ? UNNAMED : region)),
    ...(complete === false ? [INCOMPLETE] : []),
    ...(endpoints === undefined ? [NO_LIST] : []),
  ];
}

/** While a region is lost, all lists are incomplete. So the test is not whether the tried list lacks anything, but anything more. */
export function isNoWorse(tried: Listing, present: Listing): boolean {
  return gapsOf(tried).every((gap) => lacks(present, gap));
}

/** An agent that cannot name what it lacks may lack any region that it does not list as current. */
function lacks(list: Listing, gap: string): boolean {
  const gaps = gapsOf(list);
  const isUnlisted = gap !== NO_LIST && list.regions?.every(({ region }) => region !== gap) === true;
  return gaps.includes(gap) || (gaps.includes(UNNAMED) && isUnlisted);
}

/**
 * Compares two answers of `/endpoints`. `present` also has the regions of its watch. Without `hasNear`, each agent orders the regions from
 * its own place.
 */
export function compare(tried: Listing, present: Listing, hasNear: boolean): "better" | "same" | "worse" {
  if (tried.endpoints === undefined) return "worse";
  if (present.endpoints === undefined) return "better";
  if (!isNoWorse(tried, present)) return "worse";
  const youngerMs = present.ageMs === undefined ? 0 : present.ageMs - (tried.ageMs ?? 0);
  const hasRegion = (name: string): boolean => tried.endpoints?.some(({ region }) => region === name) === true;
  // Only the gaps that `/endpoints` reports count here, since the tried agent has not given its regions.
  const hasFewerGaps = !isNoWorse({ ...present, regions: [] }, tried);
  if (!hasFewerGaps && youngerMs < -YOUNGER_BY_MS / 2) return "worse";
  // A list is also younger if its agent has merely never heard of the old regions.
  const isYounger = youngerMs > YOUNGER_BY_MS && present.endpoints.every(({ region }) => hasRegion(region));
  // An agent in another region must not draw the traffic away from current machines nearby.
  const [near, first] = [present.endpoints[0], tried.endpoints[0]];
  const isNearCurrent = present.regions?.some((it) => it.region === near?.region && isCurrent(it)) === true;
  const isNearWell = near?.health === "passing" && isNearCurrent && hasRegion(near.region);
  const movesTraffic = !hasNear && isNearWell && first?.region !== near.region;
  return (hasFewerGaps || isYounger) && !movesTraffic ? "better" : "same";
}
