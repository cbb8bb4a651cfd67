/** Where the page's data comes from: a router's index, or the tables of a worker whose region is the whole fleet. */
import type { AppPlace } from "@patina/health";
import type { GlobalContext } from "../context.js";
import type { ClusterReport, RegionOverview } from "../overview-documents.js";

/** Which regions run each app. */
export interface AppMap {
  readonly size: number;
  appsIn(region: string): number;
  /** The next `count` apps after this name, in the order of names. */
  appsAfter(after: string, count: number): readonly string[];
  lookup(app: string): readonly Pick<AppPlace, "region" | "class">[];
}

export interface FleetSource extends Pick<GlobalContext, "regions" | "agents" | "index"> {
  readonly map: AppMap;
  /** The regions whose apps are in the map. */
  readonly mapped: () => readonly string[];
  /** What is known of a region without asking it. */
  readonly standingOf: (
    region: string,
  ) => Pick<RegionOverview, "generation" | "location" | "grade" | "heardAgeMs" | "standalone">;
  readonly routers: () => Promise<ClusterReport>;
}
