/**
 * The entry point of a regional agent: `node regional/bundle/main.js --config FILE.toml`. It starts the daemon, which
 * provides the database and replication, and adds the regional components. It then serves the API, and finally starts
 * publishing the region's apps to the routers.
 */
import {
  checkFeatureFiles,
  Daemon,
  type Hosting,
  loadConfig,
  readSchema,
  releaseVersion,
  runProgram,
} from "@patina/daemon";
import { catalogOnDemand, type RegionalContext } from "@patina/features";
import { everySeconds, type Stop } from "@patina/system";
import { PeerFinder } from "./routers/region-finder.ts";
import { Routers } from "./routers/routers.ts";
import { PublisherDriver } from "./publisher/publisher-driver.ts";
import { regionalConfigSchema } from "./config.ts";
import * as features from "./features.ts";
import { appClasses } from "./machines/app-list.ts";
import { AppReader } from "./machines/app-reader.ts";
import { askHostsOverHttp } from "./machines/ask-host.ts";
import { openDownNodesFile } from "./machines/silent-nodes.ts";
import { assertNamesFree } from "./placement/taken-names.ts";
import { openWorkerView, type WorkerView } from "./placement/worker-view.ts";
import { regionalRoutes } from "./routes.ts";
import { SCHEMA_FILES, asFirstReleased } from "./tier.ts";
import { recordWorkerOutages } from "./workers/outages.ts";
import { serveUnhealthyApps } from "./workers/health-census.ts";
import { WorkerTracking } from "./workers/worker-tracking.ts";
import { workerState } from "./workers/state-responses.ts";

type Config = ReturnType<typeof regionalConfigSchema.parse>;

interface Release {
  readonly version: string;
  readonly schemaSql: string;
}

interface Components {
  /** Asks the routers about agents of this region that gossip cannot see, for example across a partition. */
  readonly peerFinder: PeerFinder;
  /** Tells the routers which apps this region runs. */
  readonly publisher: PublisherDriver;
  /** Tracks which of the region's workers are up, drained or removed. */
  readonly workerTracking: WorkerTracking;
}

await runProgram({
  argv: process.argv.slice(2),
  load: (configPath) => {
    const config = loadConfig(configPath, process.env, regionalConfigSchema);
    // An upgrade may replace the package's files while this process runs.
    const release = { version: releaseVersion(), schemaSql: builtInSchema(config.machine_owners) };
    return { nodeDir: config.node_dir, start: async (hosting) => startAgent(config, release, hosting) };
  },
});

async function startAgent(config: Config, { version, schemaSql }: Release, hosting: Hosting) {
  const routers = new Routers(config.global.apis, config.global.standalone);
  const tier = { ...tierOf(config, routers), schemaSql };
  const checkFiles = async () => checkFeatureFiles(Object.values(features), config);
  const { NOTIFY_SOCKET: notifySocket } = process.env;
  const daemon = await Daemon.start({ ...hosting, config, checkFiles, tier, version, notifySocket });
  let stopTicking: Stop | undefined;
  try {
    const components = createComponents(config, daemon, routers);
    const { peerFinder, publisher, workerTracking } = components;
    const { context, handlers } = createApi(config, daemon, routers, components);
    workerTracking.start();
    stopTicking = everySeconds(1, () => workerTracking.tick());
    recordWorkerOutages(daemon, workerTracking);
    await peerFinder.start();
    await daemon.serve<RegionalContext>(context, Object.values(features), handlers);
    routers.start(daemon);
    publisher.start(config.endpoints.address_column);
    return {
      stop: async () => {
        stopTicking?.();
        publisher.stop();
        await daemon.stop();
      },
    };
  } catch (thrown) {
    stopTicking?.();
    await daemon.stop();
    throw thrown;
  }
}

/** Returns the settings that make the generic daemon a regional agent. */
function tierOf(config: Config, routers: Routers) {
  return {
    role: "regional",
    addressColumn: config.endpoints.address_column,
    // To spread the load, the routers are shuffled by a key. The region's name gives all its agents the same order.
    globalApis: () => routers.urlsInOrderFor(config.cluster.name),
    isStandalone: () => routers.isStandalone,
  } as const;
}

function createComponents(config: Config, daemon: Daemon, routers: Routers): Components {
  const peerFinder = new PeerFinder(daemon, routers);
  const publisher = new PublisherDriver({
    daemon,
    routers,
    // An agent that started empty must join any existing agents of its region before it publishes.
    beforeRequest: async () => peerFinder.assertMayPublish(),
    holdDownMs: config.summary.hold_down_ms,
    location: config.location,
  });
  const workerTracking = new WorkerTracking(daemon, {
    rules: { addressColumn: config.endpoints.address_column, only: config.endpoints.only },
    ownAddress: config.gossip.advertise ?? config.gossip.address,
    routerReports: peerFinder,
    askHost: askHostsOverHttp(daemon),
    savedDownNodes: openDownNodesFile(daemon),
  });
  daemon.onStop(() => workerTracking.workers.stop());
  return { peerFinder, publisher, workerTracking };
}

/** Sets up app lookups and the API routes. The returned `context` is passed to the optional features, such as DNS. */
function createApi(config: Config, daemon: Daemon, routers: Routers, { publisher, workerTracking }: Components) {
  const { address_column: addressColumn, only, keep: keepSeconds, spill: spills } = config.endpoints;
  const endpointRules = { addressColumn, only, spills };
  // If the reader cannot compute an app's class (`serving` or `standby`), the publisher supplies the last known class.
  const appReader = new AppReader(daemon.database, (name) => publisher.fallbackClass(name));
  // Answers lookups from the local database, and from a cache of what the routers report about other regions.
  const workerView = openWorkerView({
    daemon,
    appReader,
    liveness: workerTracking.workers,
    availability: workerTracking.availability,
    routers,
    rules: endpointRules,
    keepMs: keepSeconds * 1000,
  });
  daemon.guardRestrictedWrites(async (rows, apps) =>
    assertNamesFree(daemon.database.apps, workerView.view, rows, apps),
  );
  const routeParts = { daemon, workers: workerTracking, appReader, endpointRules };
  const { routes, handlers } = regionalRoutes({ ...routeParts, publisher, workerView, routers });
  const context = {
    daemon,
    routes,
    endpointRules,
    view: workerView.view,
    ownRegion: config.cluster.name,
    ownLists: ownLists(daemon, workerView),
    routers: () => routers.urlsInOrderFor(daemon.nodeId), // The node id gives each agent its own order.
    followCatalog: catalogOnDemand(daemon, workerView.catalog),
    knownUnhealthyApps: serveUnhealthyApps(routes, routeParts),
    workerTraffic: (worker: string) => workerState(routeParts, worker),
    standalone: { ...standaloneRegion(daemon, appReader, routers), location: config.location },
    isSwitchedOff: () => false, // Only routers have emergency switches.
  };
  return { context, handlers };
}

function ownLists(daemon: Daemon, { source }: WorkerView): NonNullable<RegionalContext["ownLists"]> {
  return {
    areOutdated: () => !daemon.replica.may("count-as-current") && !source.borrowed.canBorrow,
    onChanged: (listener) =>
      daemon.onEvent(({ kind }) => {
        if (kind === "synced" || kind === "freshness") listener();
      }),
  };
}

/** Returns what the features need to describe a standalone fleet, which has only this region and no routers. */
function standaloneRegion(daemon: Daemon, appReader: AppReader, routers: Routers) {
  return {
    isStandalone: () => routers.isStandalone, // This agent is configured as standalone, and knows no router.
    isWholeFleet: () => routers.isWholeFleet, // The agent has also caught up, and its peers know no router either.
    appClasses: async () => appClasses(daemon, appReader),
  };
}

/** Returns the default schema. Without `hasOwners`, it is the first release's, with no owner, `tags` or `meta`. */
function builtInSchema(hasOwners: boolean): string {
  const currentSchema = readSchema(SCHEMA_FILES);
  return hasOwners ? currentSchema : asFirstReleased(currentSchema);
}
