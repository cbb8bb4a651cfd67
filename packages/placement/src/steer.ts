/** Applies the rule for shares to a placement, from one caller's point of view. */
import { type EndpointRules, type ListedMachine, listMachines, type Shares, sharesOf } from "@patina/endpoints";
import type { Placement, PlacedRegion } from "./merge.js";
import { distanceTo, type Location, type Near, nearestFirst } from "./near.js";

export interface Caller {
  /** Undefined for the order of the placement. */
  readonly near: Near | undefined;
  readonly places: ReadonlyMap<string, Location | undefined>;
  readonly rules: EndpointRules;
  /** In lower case. */
  readonly tags: readonly string[];
  /** Only the machines of this region, or of the nearest one that has any. Default: those of all regions. */
  readonly within?: { readonly region: string } | "nearest" | undefined;
}

export interface Steering extends Shares {
  /** All machines that were judged, with and without the tags. */
  readonly listed: readonly ListedMachine[];
}

/** `judged` is for a caller that has judged the machines already. */
export function steer(
  placement: Pick<Placement, "regions" | "missing">,
  { near, places, rules, tags, within }: Caller,
  judged?: readonly ListedMachine[],
): Steering {
  const locationOf = (region: string): Location | undefined => places.get(region);
  const ranked = nearestFirst(placement.regions, near, locationOf);
  const distances = ranked.map(({ region }) => distanceTo(region, near, locationOf));
  const regions = ranked.map(({ region, contact, out, grade, source, class: cls, nearerThan: byRouter = [] }, at) => {
    const own = distances[at] ?? 0;
    // As in the order itself, the router's round trips decide between equal distances.
    const isFarther = (other: PlacedRegion, place: number): boolean =>
      own === distances[place] ? byRouter.includes(other.region) : own < (distances[place] ?? 0);
    const isUnheard = grade === "stale" || grade === "expired" || placement.missing.some((it) => it.region === region);
    const nearerThan = ranked.slice(0, at).filter(isFarther);
    const isUncounted = source === "index" && cls === "serving";
    return { region, contact, out, isUnheard, isUncounted, nearerThan: nearerThan.map((it) => it.region) };
  });
  const among = (listed: readonly ListedMachine[]): Steering => ({
    ...sharesOf(listed, regions, { spills: rules.spills === true, tags }),
    listed,
  });
  // A region that is asked for is judged by itself. With a tag it is not, or a silent former primary would be its last resort.
  const alone = typeof within === "object" && tags.length === 0 ? within.region : undefined;
  const all = judged ?? listMachines(ranked, rules, alone);
  if (within === undefined) return among(all);
  const only = within === "nearest" ? among(all).regions.find(({ seats }) => seats > 0) : within;
  return among(all.filter(({ region }) => region === only?.region));
}
