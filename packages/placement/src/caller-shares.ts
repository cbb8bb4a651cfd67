/**
 * Divides a client's traffic among the requested regions, and groups each region's machines by whether they get
 * traffic. The regions are already ranked. With the option `spills`, a region whose machines are mostly unhealthy
 * shares its traffic with the next nearest regions.
 */
import { type EndpointRules, canFailOpen, sharesOf } from "@patina/endpoints";
import { type Candidate, isOfLostRegion } from "./candidates.js";
import type { ListedRegion, EndpointSelection } from "./caller-question.js";
import type { RankedRegion } from "./ranked-regions.js";

export function divideTraffic(
  ranked: readonly RankedRegion[],
  question: EndpointSelection,
  { spills = false }: EndpointRules,
): ListedRegion[] {
  const regions = requestedRegions(ranked, question, spills);
  const shares = sharesOf(regions, spills); // One for each region, in the same order.
  return shares.map((share, index) => Object.assign(groupMachines(regions[index]?.machines ?? []), share));
}

/** Returns the regions that the client wants: all regions, the named regions, or the first that would get traffic. */
function requestedRegions(
  ranked: readonly RankedRegion[],
  { regions: requested }: EndpointSelection,
  spills: boolean,
): readonly RankedRegion[] {
  if (requested === undefined) return ranked;
  if (requested !== "first") return ranked.filter(({ region }) => requested.includes(region));
  const firstWithTraffic = sharesOf(ranked, spills).find(({ seats: trafficSlots }) => trafficSlots > 0);
  const chosen = firstWithTraffic?.region ?? ranked[0]?.region;
  return ranked.filter(({ region }) => region === chosen);
}

/** Groups a region's machines. `used` machines get traffic. The other groups are started machines that get none. */
function groupMachines(machines: readonly Candidate[]): Pick<ListedRegion, "used" | "lost" | "silent" | "demoted"> {
  // Omit the machines whose data is older than the client's `max_age`.
  const unused = machines.filter(({ isStarted, isUsed, isTooOld }) => isStarted && !isUsed && isTooOld !== true);
  return {
    used: machines.filter(({ isUsed }) => isUsed).map(({ endpoint }) => endpoint),
    // Machines in an unreachable region.
    lost: unused.filter(isOfLostRegion).map(({ endpoint }) => endpoint),
    // Machines whose worker or registrar is unreachable. These are the two reasons for which `canFailOpen` is true.
    silent: unused.filter(({ reason }) => canFailOpen(reason)).map(({ endpoint }) => endpoint),
    // Machines whose worker is running, but whose latest changes may not have arrived.
    demoted: unused.filter(({ reason }) => reason === "unconfirmed").map(({ endpoint }) => endpoint),
  };
}
