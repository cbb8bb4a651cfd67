/**
 * Lists the components of a running router. Regions publish their apps to the router's index. When a client looks up an
 * app, the router finds the app's regions in that index, and fetches the instances from those regions.
 */
import type { Daemon } from "@patina/daemon";
import type { Feature } from "@patina/placement";
import type { MemoryIndex } from "@patina/router";
import type { RouterMetrics } from "@patina/telemetry";
import type { Watches } from "@patina/view-io";
import type { PublisherAuth } from "./index/publisher-auth.ts";
import type { IndexLoader } from "./index/index-loader.ts";
import type { RouterStateFiles } from "./index/memory-index-files.ts";
import type { RouterDriver } from "./placement/router-driver.ts";
import type { FleetRule } from "./index/fleet-rule.ts";
import type { RepairRequests } from "./regions/repair-requests.ts";

export interface IndexComponents {
  /** The valid rows of the index: each app's regions (`fib`), and each region's last heartbeat (`regions`). */
  readonly memoryIndex: MemoryIndex;
  /** Stores the invalid rows, and the "switches" with which an operator turns off features or parts of the index. */
  readonly files: RouterStateFiles;
  /** Fills `memoryIndex` from the database. */
  readonly indexLoader: IndexLoader;
  /** Asks a region to correct a wrong row. */
  readonly repairRequests: RepairRequests;
  readonly metrics: RouterMetrics;
}

export interface Components extends IndexComponents {
  readonly daemon: Daemon;
  /** Checks that published rows really come from their region. The settings call publishers `borders`. */
  readonly publisherAuth: PublisherAuth;
  /** Says which apps are local. */
  readonly fleetRule: FleetRule;
}

export interface Lookups {
  /** Fetches apps' instances from their regions, and caches them. */
  readonly routerDriver: RouterDriver;
  /** Streams an app's changes to subscribed clients. */
  readonly watches: Watches;
}

export function isSwitchedOff(files: RouterStateFiles, feature: Feature): boolean {
  return files.switches.features.includes(feature);
}
