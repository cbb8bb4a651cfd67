/** The program of a regional agent: `node regional/bundle/main.js --config FILE.toml`. */
import { Daemon, loadConfig, readSchema, releaseVersion, runProgram } from "@patina/daemon";
import { catalogOnDemand, type RegionalContext } from "@patina/features";
import { RegionFinder } from "./routers/region-finder.js";
import { Routers } from "./routers/routers.js";
import { BorderDriver } from "./border/border-driver.js";
import { regionalConfigSchema } from "./config.js";
import * as features from "./features.js";
import { CatalogFeed } from "./machines/catalog-feed.js";
import { Detail } from "./machines/detail.js";
import { regionalOperations } from "./operations.js";
import { regionalRoutes } from "./routes.js";
import { SCHEMA_FILES, asFirstReleased } from "./tier.js";
import { Workers } from "./machines/workers.js";

await runProgram({
  argv: process.argv.slice(2),
  start: async (configPath, onFatal) => {
    const config = loadConfig(configPath, process.env, regionalConfigSchema);
    const own = readSchema(SCHEMA_FILES);
    const usual = config.machine_owners ? own : asFirstReleased(own);
    const schemaSql = config.schema === undefined ? usual : readSchema(config.schema.paths);
    const routers = new Routers(config.global.apis);
    const globalApis = (): string[] => routers.inOrder(config.cluster.name);
    const tier = { role: "regional", schemaSql, operations: regionalOperations, globalApis } as const;
    const daemon = await Daemon.start({ config, tier, version: releaseVersion(), onFatal });
    const finder = new RegionFinder(daemon, routers);
    const border = new BorderDriver({
      daemon,
      routers,
      beforeRequest: async () => finder.assertMayPublish(),
      holdDownMs: config.summary.hold_down_ms,
      location: config.location,
    });
    const workers = new Workers(daemon);
    try {
      const { address_column: addressColumn, only } = config.endpoints;
      const endpointRules = { addressColumn, only };
      const feed = new CatalogFeed(daemon, new Detail(daemon.store), workers);
      const routes = regionalRoutes({ daemon, border, workers, feed, endpointRules, routers });
      const followCatalog = catalogOnDemand(daemon, {
        rules: endpointRules,
        keepMs: Infinity,
        regions: () => [config.cluster.name],
        mayHave: () => true,
        open: (_region, _attempt, signal) => feed.open(signal),
      });
      await finder.start();
      await daemon.serve<RegionalContext>({ daemon, routes, endpointRules, followCatalog }, Object.values(features));
    } catch (thrown) {
      await daemon.stop();
      throw thrown;
    }
    routers.start(daemon);
    border.start();
    workers.start();
    return {
      stop: async () => {
        workers.stop();
        border.stop();
        await daemon.stop();
      },
    };
  },
});
