/**
 * A DNS name selects regions as well as an app: `web.fra.internal` asks only for the machines in fra. That selection is
 * the name's `Scope`. This file turns a scope into a filter for the app's endpoint list (`CallerList`), and reduces the
 * resulting list to what DNS records need.
 */
import { WEIGHTS } from "@patina/endpoints";
import type { CallerList, EndpointSelection } from "@patina/placement";
import type { RegionTargets } from "./records.js";

export type Scope =
  /** All regions that get a share of the traffic, as in `web.internal`. */
  | "shared"
  /** The single nearest region. */
  | "nearest"
  /** All regions that have endpoints, as in `web.all.internal`. */
  | "everywhere"
  | { readonly region: string };

export interface RegionPlace extends RegionTargets {
  readonly region: string;
  /** Whether the region has a healthy machine of the app. */
  readonly isPassing: boolean;
}

/** Undefined selects all regions. */
export function regionFilter(scope: Scope): EndpointSelection["regions"] {
  if (typeof scope === "object") return [scope.region];
  return scope === "nearest" ? "first" : undefined;
}

/** A region's `seats` are its capacity slots, which give its relative share of the traffic. */
export function machinesByRegion({ regions }: CallerList, scope: Scope): RegionPlace[] {
  return regions.flatMap(({ region, seats, passing, used: endpoints }): RegionPlace[] => {
    const isSelected = scope === "everywhere" ? endpoints.length > 0 : seats !== 0;
    if (!isSelected) return [];
    const machines = endpoints.map(({ host, port, weight = WEIGHTS.usual }) =>
      port ? { host, port, weight } : { host, weight },
    );
    const isPassing = passing > 0;
    // Without `seats`, the regions do not split the traffic, and SRV records prefer the nearest.
    if (scope === "everywhere") return [{ region, machines, isPassing }];
    return [{ region, machines, isPassing, seats }];
  });
}
