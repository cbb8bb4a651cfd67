/**
 * Starts and stops a router, the server that tells clients where an app runs across all regions. The `Daemon` supplies
 * its replicated database and HTTP server, and this file wires up the rest. Suppose that `web` starts in `iad`:
 *
 * 1. `iad` publishes a row for `web` to the index, a table that the routers replicate among themselves.
 * 2. Each router copies that row into its in-memory index, or quarantines the row if it is invalid.
 * 3. When a client looks up `web`, the router finds `iad` in memory, and fetches the app's instances from there.
 */
import type { Daemon } from "@patina/daemon";
import { Watches } from "@patina/view-io";
import { defaultRouterConfig, Rib } from "@patina/placement";
import { CleanupStack, systemNow } from "@patina/system";
import { RouterMetrics, watchView } from "@patina/telemetry";
import type { RouterMap } from "@patina/view";
import type { GlobalConfig } from "./config.js";
import { PublisherAuth } from "./index/publisher-auth.js";
import { RepairRequests } from "./regions/repair-requests.js";
import { recordOwnName } from "./own-name.js";
import { introduceToExistingRegions } from "./regions/introductions.js";
import { RouterDriver } from "./placement/router-driver.js";
import { Reloads } from "./index/reloads.js";
import { RibFiles } from "./index/rib-files.js";
import { IndexRows } from "./index/index-rows.js";
import { buildApi } from "./router-api.js";
import { type Components, type IndexComponents, isSwitchedOff, type Lookups } from "./router-components.js";
import { watchRegions } from "./region-watch.js";

import * as features from "./features.js";

export class GlobalTier {
  readonly #closing = new CleanupStack();
  #reloads: Reloads | undefined;

  private constructor() {}

  /** Starts serving. This object now stops the daemon, even if this throws `config-invalid` or `port-in-use`. */
  static async start(daemon: Daemon, config: GlobalConfig): Promise<GlobalTier> {
    const tier = new GlobalTier();
    try {
      await tier.#start(daemon, config);
      return tier;
    } catch (thrown) {
      tier.#reloads?.close(); // A running load of the index must stop before the daemon closes the database.
      tier.#closing.add(() => daemon.stop());
      return tier.#closing.closeAfter(thrown);
    }
  }

  async stop(): Promise<void> {
    await this.#closing.closeAll();
  }

  async #start(daemon: Daemon, config: GlobalConfig): Promise<void> {
    const index = this.#openIndex(daemon, config);
    const publisherAuth = await openPublisherAuth(daemon, config);
    this.#closing.add(() => publisherAuth.close());
    const components = { ...index, daemon, publisherAuth };
    watchSkippedItems(components);
    const lookups = this.#startLookups(components, config);

    // The index is loaded in the background, in steps, so that the watchdog does not find the main thread blocked.
    // `Reloads` itself makes the process exit after an error, so the rejection is ignored here.
    const { memoryIndex, files, reloads } = index;
    reloads.reload().catch(() => undefined);
    files.onSwitched(() => reloads.reload());

    const { context, serveOptions } = buildApi(components, lookups);
    await daemon.serve(context, Object.values(features), serveOptions);
    // The stack closes in reverse order, so the daemon stops serving before the components above are closed.
    this.#closing.add(() => daemon.stop());
    this.#closing.add(() => reloads.close());
    const stopRecordingName = recordOwnName(daemon);
    this.#closing.add(stopRecordingName);
    // Regions that ran before the fleet had routers do not know the routers' addresses yet.
    introduceToExistingRegions(daemon, config.borders.existing_regions, publisherAuth, memoryIndex);
  }

  #openIndex(daemon: Daemon, config: GlobalConfig): IndexComponents {
    // These files hold the quarantine, and the switches with which an operator turns off features or index rows.
    const files = new RibFiles(config.node_dir, daemon.log);
    this.#closing.add(async () => files.close());
    // These two need each other: the index finds invalid rows, and also has the URLs to which they are reported.
    // Neither callback runs during construction.
    const memoryIndex: Rib = openMemoryIndex(daemon, files, (wrongRow) => repairRequests.tell(wrongRow));
    const repairRequests = new RepairRequests((region) => memoryIndex.regions.get(region)?.apis ?? [], daemon.log);
    this.#closing.add(() => repairRequests.close());
    const metrics = new RouterMetrics(daemon.metrics.registry, {
      apps: () => memoryIndex.fib.size,
      quarantined: () => memoryIndex.quarantine.size,
    });
    const reloads = new Reloads(memoryIndex);
    this.#reloads = reloads;
    return { memoryIndex, files, reloads, repairRequests, metrics };
  }

  #startLookups(components: Components, config: GlobalConfig): Lookups {
    const { daemon, memoryIndex, publisherAuth, files, repairRequests, metrics } = components;
    const { keep: keepSeconds, address_column: addressColumn, only, spill: spills } = config.endpoints;
    const endpointRules = { addressColumn, only, spills };
    // These gauges are read when metrics are scraped, by which time the two objects below exist.
    const countAppUpdate = watchView(daemon.metrics.registry, {
      followed: () => routerDriver.router.view.size,
      watchers: () => watches.watchers,
    });
    const routerDriver: RouterDriver = new RouterDriver({
      map: () => indexForLookup(components),
      switches: () => files.switches,
      onWrongRow: (wrongRow) => repairRequests.tell(wrongRow),
      onUpdate: countAppUpdate,
      metrics,
      config: { ...defaultRouterConfig, silentKeepMs: keepSeconds * 1000, endpointRules },
    });
    const { router } = routerDriver;
    this.#closing.add(() => router.close());
    watchRegions(daemon, { rib: memoryIndex, borders: publisherAuth, metrics, routerDriver });

    const { view: cachedApps } = router;
    const isOff = (): boolean => isSwitchedOff(files, "watch");
    const watches: Watches = new Watches({ view: cachedApps, rules: endpointRules, isOff });
    this.#closing.add(() => watches.close());
    // Tell the lookup side whenever an app's index rows change.
    memoryIndex.follow((changedApp) => router.source.onRoutes(changedApp));
    return { routerDriver, watches };
  }
}

/** Creates the in-memory index, which is empty until it is loaded, and subscribes it to the database's changes. */
function openMemoryIndex(daemon: Daemon, files: RibFiles, reportToRegion: RepairRequests["tell"]): Rib {
  const memoryIndex = new Rib({
    rows: new IndexRows(daemon.database),
    journal: files.journal,
    quarantine: files.quarantine,
    switches: () => files.switches,
    wallMs: () => systemNow().wallMs,
    onQuarantined: (row) => {
      const { table, app, region, reason, origin } = row;
      daemon.log.error({ table, app, region, reason, origin }, "a row was quarantined: lookups are ignoring it");
      files.saveQuarantine();
      setImmediate(() => reportToRegion({ region, reason, ...(app === undefined ? {} : { app }) }));
    },
  });
  daemon.onEvent((event) => {
    if (event.kind === "changed") memoryIndex.onChanged(event.rows);
  });
  return memoryIndex;
}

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
 * Reports the invalid CA files, switches and index rows that this router is skipping so that the valid ones keep
 * working.
 */
function watchSkippedItems({ daemon, memoryIndex, publisherAuth, files }: Components): void {
  daemon.watchFinding("unusable-authorities", () => publisherAuth.fault);
  daemon.watchFinding("unusable-switches", () => files.complaint);
  daemon.watchFinding("quarantined-rows", () => {
    const { size } = memoryIndex.quarantine;
    if (size === 0) return undefined;
    return `lookups are ignoring ${size} invalid rows of the index: \`patina quarantine list\` shows the reasons`;
  });
}

/** The in-memory index, and how far a lookup can rely on it right now. */
function indexForLookup({ daemon, memoryIndex, reloads, publisherAuth }: Components): RouterMap {
  const { fib, regions } = memoryIndex; // Each app's regions, and each region's last heartbeat.
  // The index may lack changes if another router's writes are overdue, or if this router cannot save them.
  const isStale = daemon.freshness.late.size > 0 || daemon.database.refusesWrites;
  return { fib, regions, complete: daemon.hasSynced && reloads.isLoaded, expected: publisherAuth.regions, isStale };
}
