/**
 * Defines `FleetSource`, from which the overview feature learns the fleet's regions and apps. It has two
 * implementations, so that the same routes work with and without routers. `router-source.ts` reads a router's global
 * index, and `standalone-source.ts` reads the tables of a worker whose region is the whole fleet.
 */
import type { AppPlace } from "@patina/health";
import type { GlobalContext } from "../context.js";
import type { ClusterReport, RegionOverview } from "../overview-documents.js";

/** Which regions run each app. */
export interface AppMap {
  readonly size: number;
  appsIn(region: string): number;
  /** Returns the next `count` app names after `after`, in sorted order. */
  appsAfter(after: string, count: number): readonly string[];
  lookup(app: string): readonly Pick<AppPlace, "region" | "class">[];
}

export interface FleetSource extends Pick<GlobalContext, "regions" | "agents" | "index"> {
  readonly map: AppMap;
  /** The regions whose apps are in the map. */
  readonly indexedRegions: () => readonly string[];
  /** Returns what is known about a region without contacting it, such as the age of its last heartbeat. */
  readonly knownStateOf: (
    region: string,
  ) => Pick<RegionOverview, "generation" | "location" | "grade" | "heardAgeMs" | "standalone">;
  readonly routers: () => Promise<ClusterReport>;
}
