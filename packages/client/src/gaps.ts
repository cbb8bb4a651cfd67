/**
 * Compares two agents' endpoint lists for an app, so that the client can decide whether to switch agents. For example,
 * the agent in use has lost contact with the region fra, while a candidate agent still lists the machines there.
 *
 * Lists are compared first by their _gaps_, and then by their age. A gap is a string for something that a list lacks:
 * the name of a missing or stale region, such as "fra", or one of the three constants below.
 */
import type { EndpointList, PlacedRegion, Placement } from "./placement.ts";

/** An app's endpoint list, from a watch or from a response of `/endpoints`. Only a watch's list has `regions`. */
export type Listing = Partial<
  Pick<Placement, "complete" | "endpoints" | "missing" | "regions"> & Pick<EndpointList, "ageMs">
>;

/**
 * How much younger a candidate's list must be to count as better, if the gaps are the same. A list that is older by
 * more than half of this margin counts as worse. The margins keep a watch from flapping between agents.
 */
export const YOUNGER_BY_MS = 10_000;

type Verdict = "better" | "same" | "worse";

/** The agent has said that the app may have further endpoints. */
const INCOMPLETE = "incomplete list";
/** The response has no `endpoints` field at all. */
const NO_LIST = "no list";
/**
 * The agent cannot tell which regions it lacks, for example because it cannot reach the routers. Such an agent reports
 * a placeholder in parentheses instead of a region's name.
 */
const UNKNOWN_REGIONS = "unnamed regions";

export function isCurrent({ grade }: PlacedRegion): boolean {
  return grade !== "stale" && grade !== "expired";
}

/** Returns a list's gaps. A stale region is always a gap. An expired region is a gap only if it is in `missing`. */
export function gapsOf({ complete, endpoints, missing = [], regions = [] }: Listing): string[] {
  const stale = regions.filter(({ grade }) => grade === "stale");
  const gaps = [...missing, ...stale].map(({ region }) => (region.startsWith("(") ? UNKNOWN_REGIONS : region));
  if (complete === false) gaps.push(INCOMPLETE);
  if (endpoints === undefined) gaps.push(NO_LIST);
  return gaps;
}

/**
 * Whether every gap of `candidate` is also a gap of `inUse`. Requiring no gaps at all would not work, because every
 * list is incomplete while a region is lost.
 */
export function isNoWorse(candidate: Listing, inUse: Listing): boolean {
  return gapsOf(candidate).every((gap) => hasOrMayHaveGap(inUse, gap));
}

/** Whether the list has this gap, either explicitly or possibly hidden behind `UNKNOWN_REGIONS`. */
function hasOrMayHaveGap(list: Listing, gap: string): boolean {
  const gaps = gapsOf(list);
  if (gaps.includes(gap)) return true;
  const lacksUnknownRegions = gaps.includes(UNKNOWN_REGIONS);
  if (!lacksUnknownRegions || list.regions === undefined) return false;
  // The list says, for example, "I have iad, and do not know what else exists". The list clearly exists and has iad,
  // but it may have any other gap, such as "fra" or `INCOMPLETE`.
  const isListedRegion = list.regions.some(({ region }) => region === gap);
  return gap !== NO_LIST && !isListedRegion;
}

/**
 * Rates the candidate's `/endpoints` response against the list in use. "same" means that a switch would gain nothing.
 * `hasNear` says whether the client passed `near`; without it, each agent orders the regions from its own location.
 */
export function compare(candidate: Listing, inUse: Listing, hasNear: boolean): Verdict {
  if (candidate.endpoints === undefined) return "worse";
  if (inUse.endpoints === undefined) return "better";
  const addsGap = !isNoWorse(candidate, inUse);
  if (addsGap) return "worse";

  // The candidate has no additional gap. It wins if it has fewer gaps, and otherwise the age decides.
  const verdict = closesGap(candidate, inUse) ? "better" : compareAges(candidate, inUse);
  // A better list is not worth sending traffic further away.
  if (verdict === "better" && !hasNear && drawsTrafficAway(candidate, inUse)) return "same";
  return verdict;
}

function compareAges(candidate: Listing, inUse: Listing): Verdict {
  if (inUse.ageMs === undefined) return "same";
  const youngerByMs = inUse.ageMs - (candidate.ageMs ?? 0);
  const olderByMs = -youngerByMs;
  if (olderByMs > YOUNGER_BY_MS / 2) return "worse";
  if (youngerByMs <= YOUNGER_BY_MS) return "same";
  // The candidate is much younger. But if old data from fra makes the list in use old, a candidate that has never heard
  // of fra looks younger too. The candidate must therefore have machines in all the same regions.
  const coversAllRegions = (inUse.endpoints ?? []).every(({ region }) => hasMachinesIn(candidate, region));
  return coversAllRegions ? "better" : "same";
}

/** Whether the candidate certainly has something that the list in use lacks. */
function closesGap(candidate: Listing, inUse: Listing): boolean {
  // Ignore the stale regions of the list in use. The candidate's response cannot show stale regions, so it would always
  // seem to close those gaps.
  const comparableGaps = gapsOf({ ...inUse, regions: [] });
  return comparableGaps.some((gap) => !hasOrMayHaveGap(candidate, gap));
}

/**
 * Whether switching would draw traffic away from nearby machines that are healthy and up to date. For example, a client
 * in iad that switched to an agent in fra would get the machines of fra first.
 */
function drawsTrafficAway(candidate: Listing, inUse: Listing): boolean {
  const nearest = inUse.endpoints?.[0];
  if (nearest?.health !== "passing") return false;
  const isUpToDate = inUse.regions?.some((it) => it.region === nearest.region && isCurrent(it)) === true;
  if (!isUpToDate || !hasMachinesIn(candidate, nearest.region)) return false;
  return candidate.endpoints?.[0]?.region !== nearest.region;
}

function hasMachinesIn({ endpoints }: Listing, region: string): boolean {
  return endpoints?.some((machine) => machine.region === region) === true;
}
