/**
 * Decides which regions a lookup returns in a fleet that has one region and no routers. The worker reports the same
 * missing regions as a router would. For example, if a client asks a worker in `iad` for `iad` and `fra`, it gets the
 * machines in `iad`, and `fra` is missing as an "unknown region".
 */
import type { PlacedRegion, Placement, ResolveOptions } from "@patina/placement";
import { isRecentEnough } from "./known-regions.js";

interface LocalRead {
  /** The app's machines in this region, if it has any. */
  readonly here?: PlacedRegion | undefined;
  /** Why the app could not be read. */
  readonly failure?: string | undefined;
}

export function selectOnlyRegion(
  region: string,
  { here, failure }: LocalRead,
  options: ResolveOptions,
): Pick<Placement, "regions" | "missing"> {
  const requested = options.regions ?? [region];
  const missing = requested.filter((it) => it !== region).map((it) => ({ region: it, reason: "unknown region" }));
  if (failure !== undefined) missing.push({ region, reason: failure });
  if (here === undefined) return { regions: [], missing };

  const isRequested = requested.includes(region);
  if (isRequested && isRecentEnough(here, options)) return { regions: [here], missing };
  const reason = isRequested
    ? "its machines are older than the request allows"
    : "has the app, but is not among the regions asked for";
  return { regions: [], missing: [...missing, { region, reason }] };
}
