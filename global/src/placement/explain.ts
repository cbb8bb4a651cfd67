/**
 * Builds a router's response for `patina apps explain`, which shows what every tier knows about one app. It includes
 * the app's index rows with their timestamps and writers, its entries in the router's in-memory map, and any
 * quarantined rows. It also gives the age of each region's last heartbeat, and asks each region for its own current
 * view. By comparing these, an operator can see where a change is stuck.
 */
import { hlcToMs, messageOf } from "@patina/base";
import { API, type GivenAnswer } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { gradeOf, type Rib } from "@patina/placement";
import { systemNow } from "@patina/system";
import { regionRequests } from "../regions/region-requests.js";
import type { RouterDriver } from "./router-driver.js";
import { toDocument } from "../index/map-routes.js";

/** A safety limit on the number of regions that are asked. Real fleets have fewer. */
const REGIONS_MAX = 256;
const ROWS = `SELECT region, class, _patina_epoch, _patina_hlc, _patina_version,
  (SELECT origin FROM _patina_origins WHERE idx = _patina_origin) FROM _patina_rows_placements WHERE app = ? ORDER BY region`;

export interface ExplainParts {
  readonly daemon: Daemon;
  /** The router's in-memory state: the regions' heartbeats, the map of apps to regions (`fib`) and the quarantine. */
  readonly rib: Rib;
  readonly routerDriver: RouterDriver;
}

type Explanation = GivenAnswer<typeof API.explain>;

export async function explainApp(parts: ExplainParts, app: string): Promise<Explanation> {
  const { daemon, rib, routerDriver } = parts;
  const names = [...rib.regions.keys()].sort().slice(0, REGIONS_MAX);
  const [placement, regions] = await Promise.all([
    routerDriver.resolve(app, {}),
    Promise.all(names.map((region) => explainRegion(parts, app, region))),
  ]);
  return {
    app,
    verdict: { result: placement.result, complete: placement.complete, missing: placement.missing },
    router: {
      node: daemon.nodeId,
      synced: daemon.hasSynced,
      peers: daemon.reachable().length,
      index: indexRows(daemon, app),
      map: rib.fib.lookup(app).map(({ highWater, ...route }) => ({ ...route, high_water: String(highWater) })),
      // The regions that a lookup would ask first.
      asks: routerDriver.router.source.plan(app, {}).asks.map(({ region }) => region),
      // A quarantined row without an app is a region's heartbeat, which can affect every app.
      quarantine: rib.quarantine
        .list()
        .filter((row) => row.app === app || row.app === undefined)
        .map(toDocument),
    },
    regions,
  };
}

function indexRows(daemon: Daemon, app: string): Explanation["router"]["index"] {
  return daemon.database.read(ROWS, [app]).map(([region, cls, epoch, hlc, version, origin]) => ({
    region: String(region),
    class: String(cls),
    generation: Number(epoch),
    high_water: String(hlc),
    high_water_ms: hlcToMs(hlc as bigint),
    origin: String(origin),
    version: Number(version),
  }));
}

/** Puts what the router knows of a region, such as its heartbeat's age and grade, next to what the region `says`. */
async function explainRegion(
  { rib, routerDriver }: ExplainParts,
  app: string,
  region: string,
): Promise<Explanation["regions"][number]> {
  const now = systemNow();
  const state = rib.regions.get(region);
  const routerFacts = {
    region,
    generation: state?.generation ?? null,
    ...gradeOf(state, now, routerDriver.config),
    ...routerDriver.healthOf(region),
  };
  try {
    return {
      ...routerFacts,
      says: await regionRequests(routerDriver.router.links).ask(region, async (client) =>
        client.call(API.explainInRegion, { path: { app } }),
      ),
    };
  } catch (thrown) {
    return { ...routerFacts, says: null, problem: messageOf(thrown) };
  }
}
