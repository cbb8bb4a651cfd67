/**
 * The entry point of a regional agent: `node regional/bundle/main.js --config FILE.toml`. It starts the daemon, which
 * provides the database and replication, and adds the regional components: tracking of workers, app lookups, the routes
 * and the optional features. Once the API is being served, it starts the discovery of routers and the publisher
 * (`border`), which sends them the region's apps.
 */
import { Daemon, loadConfig, readSchema, releaseVersion, runProgram } from "@patina/daemon";
import { catalogOnDemand, type RegionalContext } from "@patina/features";
import { everySeconds, type Stop } from "@patina/system";
import { RegionFinder } from "./routers/region-finder.js";
import { Routers } from "./routers/routers.js";
import { BorderDriver } from "./border/border-driver.js";
import { regionalConfigSchema } from "./config.js";
import * as features from "./features.js";
import { appClasses } from "./machines/app-list.js";
import { AppReader } from "./machines/app-reader.js";
import { silentNodesIn } from "./machines/silent-nodes.js";
import { openWorkerView } from "./placement/worker-view.js";
import { regionalRoutes } from "./routes.js";
import { SCHEMA_FILES, asFirstReleased } from "./tier.js";
import { recordWorkerOutages } from "./workers/outages.js";
import { serveHealth } from "./workers/unhealthy-apps-route.js";
import { WorkerParts } from "./workers/worker-parts.js";

await runProgram({
  argv: process.argv.slice(2),
  start: async (configPath, onFatal) => {
    const config = loadConfig(configPath, process.env, regionalConfigSchema);
    const routers = new Routers(config.global.apis, config.global.standalone);
    const tier = tierOf(config, routers);
    const { NOTIFY_SOCKET: notifySocket } = process.env;
    const daemon = await Daemon.start({ config, tier, version: releaseVersion(), onFatal, notifySocket });
    const finder = new RegionFinder(daemon, routers);
    const border = new BorderDriver({
      daemon,
      routers,
      beforeRequest: async () => finder.assertMayPublish(),
      holdDownMs: config.summary.hold_down_ms,
      location: config.location,
    });
    const workers = new WorkerParts(daemon, {
      addressColumn: config.endpoints.address_column,
      routerReports: finder,
      silent: silentNodesIn(daemon),
    });
    let stopTicking: Stop | undefined;
    try {
      const { address_column: addressColumn, only, keep, spill: spills } = config.endpoints;
      const endpointRules = { addressColumn, only, spills };
      const appReader = new AppReader(daemon.database, (name) => border.lastClass(name));
      const workerView = openWorkerView({
        daemon,
        appReader,
        workers: workers.workers,
        availability: workers.availability,
        routers,
        rules: endpointRules,
        keepMs: keep * 1000,
      });
      const routeParts = { daemon, workers, appReader, endpointRules };
      const { routes, handlers } = regionalRoutes({ ...routeParts, border, worker: workerView, routers });
      const followCatalog = catalogOnDemand(daemon, workerView.catalog);
      const knownUnhealthyApps = serveHealth(routes, routeParts);
      const context = {
        daemon,
        routes,
        endpointRules,
        view: workerView.view,
        ownRegion: config.cluster.name,
        routers: () => routers.inOrder(daemon.nodeId),
        followCatalog,
        knownUnhealthyApps,
        standalone: { ...standaloneRegion(daemon, appReader, routers), location: config.location },
        isSwitchedOff: () => false,
      };
      workers.start();
      stopTicking = everySeconds(1, () => workers.tick());
      recordWorkerOutages(daemon, workers);
      await finder.start();
      await daemon.serve<RegionalContext>(context, Object.values(features), handlers);
    } catch (thrown) {
      stopTicking?.();
      await daemon.stop();
      throw thrown;
    }
    routers.start(daemon);
    border.start(config.endpoints.address_column);
    return {
      stop: async () => {
        stopTicking?.();
        border.stop();
        await daemon.stop();
      },
    };
  },
});

function tierOf(config: ReturnType<typeof regionalConfigSchema.parse>, routers: Routers) {
  return {
    role: "regional",
    schemaSql: builtInSchema(config.machine_owners),
    globalApis: () => routers.inOrder(config.cluster.name),
    isStandalone: () => routers.isStandalone,
  } as const;
}

/** What the features need in order to describe a fleet that consists of this region alone, without routers. */
function standaloneRegion(daemon: Daemon, appReader: AppReader, routers: Routers) {
  return {
    isStandalone: () => routers.isStandalone,
    isWholeFleet: () => routers.isWholeFleet,
    appClasses: async () => appClasses(daemon, appReader),
  };
}

/** Without `machine_owners`, the schema is that of the first release, whose rows have no owner, `tags` or `meta`. */
function builtInSchema(hasOwners: boolean): string {
  const currentSchema = readSchema(SCHEMA_FILES);
  return hasOwners ? currentSchema : asFirstReleased(currentSchema);
}
