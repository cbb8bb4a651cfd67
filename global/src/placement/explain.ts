/**
 * Builds a router's response for `patina apps explain`, which shows an operator where a change is stuck. The news that
 * an app runs in a region passes through four stages, and the response has each of them:
 *
 * 1. `regions[].says`: the region's own account, fetched now.
 * 2. `router.index`: the rows that regions have published to the routers' database.
 * 3. `router.map`: the rows that this router has loaded into memory. Invalid ones are in `router.quarantine`.
 * 4. `verdict`: the result of a real lookup.
 *
 * For example, if `iad` says that it runs `web`, but the index has no such row, its publication has not arrived.
 */
import { hlcToMs, messageOf } from "@patina/base";
import { API, type GivenAnswer } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { gradeOf } from "@patina/placement";
import type { MemoryIndex } from "@patina/router";
import { systemNow } from "@patina/system";
import { quarantinedRowJson } from "../index/map-routes.ts";
import { regionRequests } from "../regions/region-requests.ts";
import type { RouterDriver } from "./router-driver.ts";

/** A safety limit on the number of regions that are asked. Real fleets have fewer. */
const REGIONS_MAX = 256;
const ROWS = `SELECT region, class, _patina_epoch, _patina_hlc, _patina_version,
  (SELECT origin FROM _patina_origins WHERE idx = _patina_origin) FROM _patina_rows_placements WHERE app = ? ORDER BY region`;

export interface ExplainParts {
  readonly daemon: Daemon;
  /** The router's in-memory state: the regions' heartbeats, the map of apps to regions (`fib`) and the quarantine. */
  readonly memoryIndex: MemoryIndex;
  readonly routerDriver: RouterDriver;
}

type Explanation = GivenAnswer<typeof API.explain>;

export async function explainApp(parts: ExplainParts, app: string): Promise<Explanation> {
  const { memoryIndex, routerDriver } = parts;
  const regionNames = [...memoryIndex.regions.keys()].sort().slice(0, REGIONS_MAX);
  const [{ placement }, regions] = await Promise.all([
    routerDriver.resolve(app, {}),
    Promise.all(regionNames.map((region) => explainRegion(parts, app, region))),
  ]);
  const verdict = { result: placement.result, complete: placement.complete, missing: placement.missing };
  return { app, verdict, router: explainRouter(parts, app), regions };
}

function explainRouter({ daemon, memoryIndex, routerDriver }: ExplainParts, app: string): Explanation["router"] {
  const { fib: regionsByApp, quarantine } = memoryIndex;
  const lookupPlanner = routerDriver.router.source;
  return {
    node: daemon.nodeId,
    synced: !daemon.replica.is("behind"),
    peers: daemon.reachable().length,
    index: indexRows(daemon, app),
    map: regionsByApp.lookup(app).map(({ highWater, ...row }) => ({ ...row, high_water: String(highWater) })),
    // The regions that a lookup would ask first.
    asks: lookupPlanner.plan(app, {}).asks.map(({ region }) => region),
    // A quarantined row without an app is a region's heartbeat, which can affect every app.
    quarantine: quarantine
      .list()
      .filter((row) => row.app === app || row.app === undefined)
      .map(quarantinedRowJson),
  };
}

function indexRows(daemon: Daemon, app: string): Explanation["router"]["index"] {
  return daemon.database.read(ROWS, [app]).map(([region, cls, epoch, hlc, version, origin]) => ({
    region: String(region),
    class: String(cls), // `serving` or `standby`.
    generation: Number(epoch), // Rises when the region is restored from a backup.
    high_water: String(hlc), // The latest timestamp of the app's data in the region, by a hybrid logical clock.
    high_water_ms: hlcToMs(hlc as bigint),
    origin: String(origin), // The router database in which the row was written.
    version: Number(version), // The sequence number of that write in that database.
  }));
}

/** Puts the freshness of a region's heartbeat and the health of its connection next to what the region `says`. */
async function explainRegion(
  { memoryIndex, routerDriver }: ExplainParts,
  app: string,
  region: string,
): Promise<Explanation["regions"][number]> {
  const now = systemNow();
  const heartbeat = memoryIndex.regions.get(region);
  const routerFacts = {
    region,
    generation: heartbeat?.generation ?? null,
    ...gradeOf(heartbeat, now, routerDriver.config),
    ...routerDriver.connectionHealthOf(region),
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
