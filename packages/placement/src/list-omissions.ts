/**
 * An endpoint list can lack machines that are running and healthy: the client has misspelt a region's name, the data is
 * older than the client's `max_age`, or a region's response was truncated. The client must not conclude that those
 * machines are gone, so each function here returns the affected regions, with an explanation.
 *
 * `requested` has the regions that the client has named, or is undefined for all.
 */
import { type Candidates, isListable } from "./candidates.js";
import type { PlacedRegion } from "./placement.js";
import type { Missing } from "./lookup-plan.js";
import type { TooOld, Viewpoint } from "./caller-question.js";

/** Returns undefined unless every requested region is unknown. Without `fleetRegions`, any name counts as known. */
export function misspeltRegions(
  requested: readonly string[] | undefined,
  regionsWithApp: readonly PlacedRegion[],
  { places: fleetRegions }: Viewpoint,
): Missing[] | undefined {
  const isKnown = (name: string): boolean =>
    (fleetRegions?.has(name) ?? true) || regionsWithApp.some((it) => it.region === name);
  if (requested === undefined || requested.some(isKnown)) return undefined;
  return requested.map((region) => ({ region, reason: "no region of this name is known here" }));
}

export function outdatedRegions(tooOld: readonly TooOld[]): Missing[] {
  return tooOld.map(({ region, workers }) => ({
    region,
    reason: `its machines ${workers === undefined ? "" : `on ${workers.join(", ")} `}are older than max_age`,
  }));
}

/** `candidates` has each region's machines, with their health. */
export function truncatedRegions(
  requested: readonly string[] | undefined,
  regionsWithApp: readonly PlacedRegion[],
  candidates: Candidates,
): Missing[] {
  return regionsWithApp
    .filter(({ region }) => requested?.includes(region) ?? true)
    .filter((it) => mayHideHealthyMachines(it, candidates))
    .map(({ region }) => ({ region, reason: "it has more healthy machines than fit into a response" }));
}

/**
 * A region with too many machines sends the usable ones first, and only counts the rest in `leftOut`. If all that it
 * sent are usable, the rest may include a healthy machine that the caller would have selected.
 */
function mayHideHealthyMachines({ region, instances: sent, leftOut }: PlacedRegion, candidates: Candidates): boolean {
  if (leftOut === undefined) return false;
  const usable = (candidates.get(region) ?? []).filter(isListable);
  return usable.length >= sent.length;
}
