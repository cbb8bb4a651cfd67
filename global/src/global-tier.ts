/**
 * Starts and stops a router, the server that tells clients where an app runs across all regions. The `Daemon` supplies
 * its replicated database and HTTP server, and this file wires up the rest. Suppose that `web` starts in `iad`:
 *
 * 1. `iad` publishes a row for `web` to the index, a table that the routers replicate among themselves.
 * 2. Each router copies that row into its in-memory index, or quarantines the row if it is invalid.
 * 3. When a client looks up `web`, the router finds `iad` in memory, and fetches the app's instances from there.
 *
 * An operator can turn off a feature or some index rows with an emergency "switch".
 */
import { setTimeout as delay } from "node:timers/promises";
import type { Daemon } from "@patina/daemon";
import { defaultRouterConfig } from "@patina/placement";
import { MemoryIndex, type RouterMap } from "@patina/router";
import { CleanupStack, monotonicMs, systemNow } from "@patina/system";
import { addViewMetrics, RouterMetrics } from "@patina/telemetry";
import { Watches } from "@patina/view-io";
import type { GlobalConfig } from "./config.ts";
import { IndexRows } from "./index/index-rows.ts";
import { PublisherAuth } from "./index/publisher-auth.ts";
import { IndexLoader } from "./index/index-loader.ts";
import { RouterStateFiles } from "./index/memory-index-files.ts";
import { recordOwnName } from "./own-name.ts";
import { RouterDriver } from "./placement/router-driver.ts";
import { watchRegions } from "./region-watch.ts";
import { FleetRule } from "./index/fleet-rule.ts";
import { introduceToExistingRegions } from "./regions/introductions.ts";
import { RepairRequests } from "./regions/repair-requests.ts";
import { buildApi } from "./router-api.ts";
import { type Components, type IndexComponents, isSwitchedOff, type Lookups } from "./router-components.ts";

import * as features from "./features.ts";

/** How long a router waits for its index before it serves. Apps that it has yet to load are then unknown. */
const FIRST_LOAD_WAIT_MS = 1000;

/** What a router leaves for the next one in its process, which serves restored data. */
export interface Handover {
  /** By region, the agent that was responding. Undefined until a router has stopped. */
  primaries?: ReadonlyMap<string, string>;
  /** All regions of the fleet, which the restored index may lack. Undefined if the router could not be sure of them. */
  regions?: readonly string[] | undefined;
}

export class GlobalTier {
  readonly #closing = new CleanupStack();
  /** The loader of the in-memory index, which is kept here so that a failed start can cancel a running load. */
  #indexLoader: IndexLoader | undefined;

  private constructor() {}

  /**
   * Starts the router, and takes over responsibility for stopping the daemon. If the start fails, for example with
   * `config-invalid` or `port-in-use`, the daemon is stopped before the error is thrown.
   */
  static async start(daemon: Daemon, config: GlobalConfig, handover: Handover = {}): Promise<GlobalTier> {
    const tier = new GlobalTier();
    try {
      await tier.#start(daemon, config, handover);
      return tier;
    } catch (thrown) {
      tier.#indexLoader?.close(); // A running load of the index must stop before the daemon closes the database.
      tier.#closing.add(() => daemon.stop());
      return tier.#closing.closeAllAndRethrow(thrown);
    }
  }

  async stop(): Promise<void> {
    await this.#closing.closeAll();
  }

  async #start(daemon: Daemon, config: GlobalConfig, handover: Handover): Promise<void> {
    const index = this.#openIndex(daemon, config);
    const publisherAuth = await openPublisherAuth(daemon, config);
    this.#closing.add(() => publisherAuth.close());
    const earlierRegions = Object.keys(config.borders.existing_regions);
    const fleetRule = new FleetRule(daemon, () => earlierRegions.filter((it) => publisherAuth.mayPublish(it)));
    const components = { ...index, daemon, publisherAuth, fleetRule };
    watchSkippedItems(components);
    const map = indexForLookups(components, handover);
    daemon.access.signOutgoingRequests(); // The links connect to each region as soon as the index has loaded it.
    const lookups = this.#startLookups(components, config, map);

    // Load the index now, and again whenever an operator changes a switch. A load runs in the background, in steps, so
    // that the watchdog does not find the main thread blocked. The rejection can be ignored, because `IndexLoader`
    // makes the process exit if a load fails.
    const { memoryIndex, files, indexLoader } = index;
    const firstLoad = indexLoader.reload().catch(() => undefined);
    files.onSwitched(() => indexLoader.reload());
    // After a restore, all routers reopen together, so their clients have no other router whose index is loaded.
    await Promise.race([firstLoad, delay(FIRST_LOAD_WAIT_MS, undefined, { ref: false })]);
    lookups.routerDriver.router.links.reconcile(); // The regions can then respond while the features start.

    const { context, serveOptions } = buildApi(components, lookups);
    await daemon.serve(context, Object.values(features), serveOptions);
    // The stack closes in reverse order: first a running load, then the daemon, and then the components that it uses.
    this.#closing.add(() => daemon.stop());
    this.#closing.add(() => indexLoader.close());
    this.#closing.add(() => {
      const { complete, hasAllRegions, regions } = map();
      const isSure = (complete || hasAllRegions === true) && !daemon.replica.is("left-behind");
      handover.regions = isSure ? [...regions.keys()] : undefined;
      handover.primaries = lookups.routerDriver.router.links.workingPrimaries;
    });
    const stopRecordingName = recordOwnName(daemon);
    this.#closing.add(stopRecordingName);
    // Regions that ran before the fleet had routers do not know the routers' addresses yet.
    introduceToExistingRegions(daemon, config.borders.existing_regions, publisherAuth, memoryIndex);
  }

  #openIndex(daemon: Daemon, config: GlobalConfig): IndexComponents {
    // The files store the quarantined rows and the switches.
    const files = new RouterStateFiles(config.node_dir, daemon.log);
    this.#closing.add(async () => files.close());
    // `memoryIndex` passes each invalid row to `repairRequests`, which asks the row's region to correct the row. In
    // turn, `repairRequests` reads the region's URLs from `memoryIndex`. This cycle is safe, because neither callback
    // runs during construction.
    const memoryIndex: MemoryIndex = openMemoryIndex(daemon, files, (wrongRow) =>
      repairRequests.reportWrongRow(wrongRow),
    );
    const repairRequests = new RepairRequests((region) => memoryIndex.regions.get(region)?.apis ?? [], daemon.log);
    this.#closing.add(() => repairRequests.close());
    const metrics = new RouterMetrics(daemon.metrics.registry, {
      apps: () => memoryIndex.fib.size,
      quarantined: () => memoryIndex.quarantine.size,
    });
    const indexLoader = new IndexLoader(memoryIndex);
    this.#indexLoader = indexLoader;
    return { memoryIndex, files, indexLoader, repairRequests, metrics };
  }

  /** Starts `routerDriver`, which fetches and caches apps' instances, and `watches`, which streams them to clients. */
  #startLookups(components: Components, config: GlobalConfig, map: () => RouterMap): Lookups {
    const { daemon, memoryIndex, publisherAuth, files, repairRequests, metrics, fleetRule } = components;
    const { keep: keepSeconds, address_column: addressColumn, only, spill: spills } = config.endpoints;
    const endpointRules = { addressColumn, only, spills };
    // The callbacks run only when metrics are scraped, by which time `routerDriver` and `watches` exist.
    const countAppUpdate = addViewMetrics(daemon.metrics.registry, {
      followed: () => routerDriver.router.view.size,
      watchers: () => watches.watchers,
    });
    const routerDriver: RouterDriver = new RouterDriver({
      map,
      switches: () => files.switches,
      isLocal: (app) => fleetRule.isLocal(app),
      onWrongRow: (wrongRow) => repairRequests.reportWrongRow(wrongRow),
      onUpdate: countAppUpdate,
      metrics,
      config: { ...defaultRouterConfig, silentKeepMs: keepSeconds * 1000, endpointRules },
    });
    const { router } = routerDriver;
    daemon.onStop(() => router.close());
    watchRegions(daemon, { memoryIndex, publisherAuth, metrics, routerDriver });

    const { view: cachedApps } = router;
    const isOff = (): boolean => isSwitchedOff(files, "watch");
    const watches: Watches = new Watches({ view: cachedApps, rules: endpointRules, isOff });
    daemon.onStop(() => watches.close());
    // Tell the cache whenever an app's index rows change, because the app may now run in other regions.
    memoryIndex.follow((changedApp) => router.source.onIndexEntriesChanged(changedApp));
    fleetRule.onChanged(() => router.source.onLocalAppsChanged());
    return { routerDriver, watches };
  }
}

/** Creates the in-memory index, which is empty until it is loaded, and subscribes it to the database's changes. */
function openMemoryIndex(
  daemon: Daemon,
  files: RouterStateFiles,
  reportToRegion: RepairRequests["reportWrongRow"],
): MemoryIndex {
  const memoryIndex = new MemoryIndex({
    rows: new IndexRows(daemon.database),
    journal: files.journal,
    quarantine: files.quarantine,
    switches: () => files.switches,
    wallMs: () => systemNow().wallMs,
    onQuarantined: (row) => {
      const { table, app, region, reason, origin } = row;
      daemon.log.error({ table, app, region, reason, origin }, "a row was quarantined: lookups are ignoring it");
      files.saveQuarantineSoon();
      setImmediate(() => reportToRegion({ region, reason, ...(app === undefined ? {} : { app }) }));
    },
  });
  daemon.onEvent((event) => {
    if (event.kind === "changed") memoryIndex.onChanged(event.rows);
  });
  return memoryIndex;
}

/** Sets up the check that published rows really come from their region. The settings call publishers `borders`. */
async function openPublisherAuth(daemon: Daemon, { borders, gossip }: GlobalConfig): Promise<PublisherAuth> {
  return PublisherAuth.open({
    authorities: borders.authorities,
    existing: Object.keys(borders.existing_regions),
    isInsecure: gossip.insecure,
    isRevoked: (id) => daemon.access.revocations.has(id),
    log: daemon.log,
  });
}

/**
 * Raises a health warning while this router skips an invalid CA file, switch or index row. The router skips such items
 * so that the valid items keep working.
 */
function watchSkippedItems({ daemon, memoryIndex, publisherAuth, files }: Components): void {
  daemon.watchFinding("unusable-authorities", () => publisherAuth.caFilesWarning);
  daemon.watchFinding("unusable-switches", () => files.switchesError);
  daemon.watchFinding("quarantined-rows", () => {
    const { size } = memoryIndex.quarantine;
    if (size === 0) return undefined;
    return `lookups are ignoring ${size} invalid rows of the index: \`patina quarantine list\` shows the reasons`;
  });
}

/** The result returns the in-memory index, together with flags that say whether it is complete and up to date. */
function indexForLookups(components: Components, { primaries, regions: earlierRegions }: Handover): () => RouterMap {
  const { daemon, memoryIndex, indexLoader, publisherAuth } = components;
  const switched = primaries && { atMs: monotonicMs(), primaries };
  return () => {
    const { fib, regions } = memoryIndex; // `fib` maps each app to its regions. `regions` has the last heartbeats.
    const isStale = !daemon.replica.may("trust-heartbeats");
    const complete = daemon.replica.may("report-empty") && indexLoader.isLoaded;
    const isOnlySettling = !complete && indexLoader.isLoaded && !daemon.replica.is("behind");
    const hasAllRegions = isOnlySettling && earlierRegions?.every((it) => regions.has(it)) === true;
    return { fib, regions, complete, hasAllRegions, expected: publisherAuth.regions, isStale, switched };
  };
}
