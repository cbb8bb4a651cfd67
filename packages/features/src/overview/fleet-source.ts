/**
 * Defines `FleetSource`, from which the dashboard and `patina status` learn the fleet's regions and apps. Normally a
 * router (a global index server) implements it. In a fleet with one region and no routers, a worker does so from its
 * own tables.
 */
import type { AppPlace } from "@patina/health";
import type { GlobalContext } from "../context.ts";
import type { ClusterReport, RegionOverview } from "../overview-documents.ts";
import type { FleetLocalApps } from "./fleet-local-apps.ts";

/** Which regions run each app. */
export interface AppMap {
  readonly size: number;
  appCountIn(region: string): number;
  /** Returns the next `count` app names after `after`, in sorted order. */
  appsAfter(after: string, count: number): readonly string[];
  /** Returns the app's regions, each with the `class` `serving` or `standby`. */
  lookup(app: string): readonly Pick<AppPlace, "region" | "class">[];
}

/** Of the inherited fields, `agents` sends requests to a region, and `index` says whether `map` has fully loaded. */
export interface FleetSource extends Pick<GlobalContext, "regions" | "agents" | "index"> {
  readonly map: AppMap;
  readonly localApps: FleetLocalApps;
  /** The regions whose apps are in the map. */
  readonly indexedRegions: () => readonly string[];
  /** Returns what is known about a region without contacting it, such as the age of its last heartbeat. */
  readonly knownStateOf: (
    region: string,
  ) => Pick<RegionOverview, "generation" | "location" | "grade" | "heardAgeMs" | "standalone">;
  /** Reports the health of the routers themselves. */
  readonly routers: () => Promise<ClusterReport>;
}
