/**
 * Finds out whether the regions that were asked about an app have reported a healthy machine. If they have not, the
 * lookup has to search further regions.
 */
import { locateMachines, type RegionMachines, explainIfUnhealthy } from "@patina/endpoints";
import type { Plan } from "./lookup-plan.js";
import type { InstanceRow, RegionAnswer } from "./placement.js";

/** The machines of the regions in `asks`. An unreachable region counts with its last known machines. */
export function reportedMachines(asks: Plan["asks"], answers: readonly RegionAnswer[]): RegionMachines[] {
  return answers.flatMap((answer): RegionMachines[] => {
    if (answer.outcome === "not-here") return [];
    const state = answer.outcome === "unreachable" ? answer.last : answer;
    const { region } = answer;
    if (!state || !asks.some((ask) => ask.region === region)) return [];
    return [{ ...state, region, instances: state.machines }];
  });
}

export function hasHealthyMachine(reported: RegionMachines[], endpointRules: Plan["endpointRules"]): boolean {
  const isHealthy = (region: RegionMachines | undefined, row: InstanceRow): boolean =>
    region !== undefined && explainIfUnhealthy(region, row, endpointRules) === undefined;
  // Unless machines are moving between regions, the search can stop at the first healthy row.
  if (reported.every(({ moves }) => moves === undefined))
    return reported.some((region) => region.instances.some((row) => isHealthy(region, row)));
  // A moving machine can have a row in two regions. `locateMachines` examines all rows, and picks the one that counts.
  const byName = new Map(reported.map((it) => [it.region, it]));
  return locateMachines(reported).some(({ region, row }) => isHealthy(byName.get(region), row));
}
