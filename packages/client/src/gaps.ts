/** Compares what two agents' lists of an app lack. An agent that is back, but stale, must not replace a current one. */
import type { Placement } from "./placement.js";

export type Listing = Partial<Pick<Placement, "complete" | "endpoints" | "missing" | "regions">>;

/** While a region is lost, all lists are incomplete. So the test is not whether the tried list lacks anything, but anything more. */
export function isNoWorse(tried: Listing, present: Listing): boolean {
  const known = gapsOf(present);
  return gapsOf(tried).every((gap) => known.includes(gap));
}

function gapsOf({ complete, endpoints, missing = [], regions = [] }: Listing): string[] {
  const stale = regions.filter(({ grade }) => grade === "stale");
  return [
    ...[...missing, ...stale].map(({ region }) => region),
    ...(complete === false ? ["(incomplete)"] : []),
    ...(endpoints === undefined ? ["(no list)"] : []),
  ];
}
