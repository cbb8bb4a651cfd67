/**
 * Compares two agents' endpoint lists for an app, so that the client can decide whether to switch agents. `present` is
 * the list from the agent in use, and `tried` is from a candidate. Lists are compared by their age and by their "gaps",
 * such as missing or stale regions. The client must neither switch to an agent that is stale or partitioned, nor keep a
 * watch at one when a better agent is available.
 */
import type { EndpointList, PlacedRegion, Placement } from "./placement.js";

export type Listing = Partial<
  Pick<Placement, "complete" | "endpoints" | "missing" | "regions"> & Pick<EndpointList, "ageMs">
>;

/**
 * Of two lists with the same gaps, the candidate is better if it is younger by more than this, and worse if it is older
 * by more than half of this. The margin keeps a watch from flapping between agents.
 */
export const YOUNGER_BY_MS = 10_000;

const INCOMPLETE = "incomplete list";
const NO_LIST = "no list";
/**
 * An agent that does not know which regions are missing, for example without a router, reports a placeholder in
 * parentheses. All placeholders count as this one gap.
 */
const UNNAMED = "unnamed regions";

export function isCurrent({ grade }: PlacedRegion): boolean {
  return grade !== "stale" && grade !== "expired";
}

/** Lists what a response lacks: the names of missing and stale regions, and the special gaps above. */
export function gapsOf({ complete, endpoints, missing = [], regions = [] }: Listing): string[] {
  const stale = regions.filter(({ grade }) => grade === "stale");
  return [
    ...[...missing, ...stale].map(({ region }) => (region.startsWith("(") ? UNNAMED : region)),
    ...(complete === false ? [INCOMPLETE] : []),
    ...(endpoints === undefined ? [NO_LIST] : []),
  ];
}

/**
 * Whether `tried` has no gap that `present` does not have too. Requiring no gaps at all would not work, because every
 * list is incomplete while a region is lost.
 */
export function isNoWorse(tried: Listing, present: Listing): boolean {
  return gapsOf(tried).every((gap) => hasGap(present, gap));
}

/** Whether the list has this gap. A list with unnamed missing regions may lack any region that it does not include. */
function hasGap(list: Listing, gap: string): boolean {
  const gaps = gapsOf(list);
  if (gaps.includes(gap)) return true;
  if (gap === NO_LIST || !gaps.includes(UNNAMED)) return false;
  return list.regions?.every(({ region }) => region !== gap) === true;
}

/**
 * Rates the candidate's `/endpoints` response against the current one. `present` also has the regions from its watch.
 * `hasNear` says whether the client passed `near`; without it, each agent orders the regions from its own location.
 */
export function compare(tried: Listing, present: Listing, hasNear: boolean): "better" | "same" | "worse" {
  if (tried.endpoints === undefined) return "worse";
  if (present.endpoints === undefined) return "better";
  if (!isNoWorse(tried, present)) return "worse";
  const youngerByMs = present.ageMs === undefined ? 0 : present.ageMs - (tried.ageMs ?? 0);
  // Only the gaps that `/endpoints` reports count here, because the candidate's response has no `regions` to compare.
  const hasFewerGaps = !isNoWorse({ ...present, regions: [] }, tried);
  const isClearlyOlder = youngerByMs < -YOUNGER_BY_MS / 2;
  if (isClearlyOlder && !hasFewerGaps) return "worse";
  if (!hasNear && drawsTrafficAway(tried, present)) return "same";
  if (hasFewerGaps) return "better";
  if (youngerByMs <= YOUNGER_BY_MS) return "same";
  // The candidate's list would also look younger if it had simply never heard of the outdated regions.
  const hasSameRegions = present.endpoints.every(({ region }) => hasMachinesIn(tried, region));
  return hasSameRegions ? "better" : "same";
}

/**
 * Whether switching would draw traffic away from nearby machines that are healthy and up to date. For example, a client
 * in iad that switched to an agent in fra would get the machines of fra first.
 */
function drawsTrafficAway(tried: Listing, present: Listing): boolean {
  const nearest = present.endpoints?.[0];
  if (nearest?.health !== "passing") return false;
  const isUpToDate = present.regions?.some((it) => it.region === nearest.region && isCurrent(it)) === true;
  if (!isUpToDate || !hasMachinesIn(tried, nearest.region)) return false;
  return tried.endpoints?.[0]?.region !== nearest.region;
}

function hasMachinesIn({ endpoints }: Listing, region: string): boolean {
  return endpoints?.some((machine) => machine.region === region) === true;
}
