/**
 * When a client asks a worker in iad where `web` runs (`/placement`), the worker avoids asking a router if iad's own
 * machines are enough. That normally requires a healthy endpoint. But some apps, such as queue consumers, have no
 * endpoint in any region. For those, a started machine without an address is enough.
 */
import { listMachines } from "@patina/endpoints";
import type { Placement } from "@patina/placement";
import { snapshotWhenLoaded } from "@patina/view-io";
import type { PlacementContext } from "./build-placement.js";
import type { KnownRegions } from "./known-regions.js";

/** `local` is the response that lists only the worker's own region. */
export async function isEnoughLocally(
  local: Placement,
  knownRegions: KnownRegions,
  { rules, view }: PlacementContext,
): Promise<boolean> {
  if (hasHealthyEndpoint(local)) return true;
  const { app, regions } = local;
  const hasStartedMachine = regions[0]?.class === "serving";
  const runsWithoutAddresses = hasStartedMachine && listMachines(regions, rules).length === 0;
  if (!runsWithoutAddresses) return false;
  // Look for endpoints in other regions. If the app cannot be subscribed to, as when the cache is full, assume none.
  if (knownRegions.subscribe(app, "endpoints") === undefined) return true;
  const inAllRegions = await snapshotWhenLoaded(view, app, "endpoints");
  return (inAllRegions.endpoints()?.length ?? 0) === 0;
}

export function hasHealthyEndpoint({ endpoints = [] }: Placement): boolean {
  return endpoints.some(({ health }) => health === "passing");
}
