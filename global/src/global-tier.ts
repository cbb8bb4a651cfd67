/**
 * Assembles a router (a global agent) on top of the daemon, and shuts it down in order. An app reaches a client thus:
 *
 * 1. Its region publishes it to the index, which the routers replicate. `PublisherAuth` checks that the publication
 *    really comes from that region. Its variable is `borders`, as publishers are called in the configuration.
 * 2. `Rib` copies the index into the map (`rib.fib`), an in-memory table of which regions run each app. It sets invalid
 *    rows aside in a quarantine, and `RepairRequests` reports them to their regions.
 * 3. `RouterDriver` looks the app up in the map, and fetches its machines from those regions.
 *
 * "Switches" are an operator's emergency settings, which turn off features or parts of the index at this router.
 */
import { serve } from "@patina/api";
import { API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { LINK_PATH, linkSocket, streamWatch, Watches, watchSocket } from "@patina/view-io";
import { defaultRouterConfig, type Feature, Rib } from "@patina/placement";
import { CleanupStack, systemNow } from "@patina/system";
import { RouterMetrics, watchView } from "@patina/telemetry";
import { Hono } from "hono";
import type { RouterMap } from "@patina/view";
import type { GlobalConfig } from "./config.js";
import { PublisherAuth } from "./index/publisher-auth.js";
import { featureContext } from "./feature-context.js";
import { RepairRequests } from "./regions/repair-requests.js";
import { recordOwnName } from "./own-name.js";
import { introduceToExistingRegions } from "./regions/introductions.js";
import { RouterDriver } from "./placement/router-driver.js";
import { Reloads } from "./index/reloads.js";
import { RibFiles } from "./index/rib-files.js";
import { IndexRows } from "./index/index-rows.js";
import { addAuditRoutes } from "./index/audit-routes.js";
import { addIndexRoutes, publicationCheck } from "./index/index-routes.js";
import { addRevokedHostsRoute } from "./index/revoked-hosts-route.js";
import { addMapRoutes } from "./index/map-routes.js";
import { addQueryRoutes } from "./query/query-routes.js";
import { addRetireRoute } from "./index/retire-route.js";
import { addRouterRoutes } from "./placement/router-routes.js";
import { watchRegions } from "./regions/region-watch.js";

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
      tier.#reloads?.close();
      tier.#closing.add(() => daemon.stop());
      return tier.#closing.closeAfter(thrown);
    }
  }

  async stop(): Promise<void> {
    await this.#closing.closeAll();
  }

  async #start(daemon: Daemon, config: GlobalConfig): Promise<void> {
    const { log } = daemon;

    // 1. The map, with its files and the check of publishers.
    const files = new RibFiles(config.node_dir, log);
    this.#closing.add(async () => files.close());
    const rib = openRib(daemon, files, (wrongRow) => repairRequests.tell(wrongRow));
    const repairRequests = new RepairRequests((region) => rib.regions.get(region)?.apis ?? [], log);
    this.#closing.add(() => repairRequests.close());
    const metrics = new RouterMetrics(daemon.metrics.registry, {
      apps: () => rib.fib.size,
      quarantined: () => rib.quarantine.size,
    });
    const reloads = new Reloads(rib);
    this.#reloads = reloads;
    const borders = await openPublisherAuth(daemon, config);
    this.#closing.add(() => borders.close());
    watchSkippedItems(daemon, { rib, borders, files });

    // 2. Lookups and watches.
    const { keep, address_column: addressColumn, only, spill: spills } = config.endpoints;
    const rules = { addressColumn, only, spills };
    const isOff = (feature: Feature) => (): boolean => files.switches.features.includes(feature);
    const routerDriver: RouterDriver = new RouterDriver({
      map: () => currentMap(daemon, rib, reloads, borders),
      switches: () => files.switches,
      onWrongRow: (wrongRow) => repairRequests.tell(wrongRow),
      onUpdate: watchView(daemon.metrics.registry, {
        followed: () => routerDriver.router.view.size,
        watchers: () => watches.watchers,
      }),
      metrics,
      config: { ...defaultRouterConfig, silentKeepMs: keep * 1000, endpointRules: rules },
    });
    const { router } = routerDriver;
    this.#closing.add(() => router.close());
    watchRegions(daemon, { rib, borders, metrics, routerDriver });
    const watches: Watches = new Watches({ view: router.view, rules, isOff: isOff("watch") });
    this.#closing.add(() => watches.close());
    rib.follow((app) => router.source.onRoutes(app));

    // 3. Load the map in steps, because loading a large map at once would block the main thread for longer than the
    // watchdog allows. `Reloads` itself makes the process exit after an error, so the rejection is ignored here.
    reloads.reload().catch(() => undefined);
    files.onSwitched(() => reloads.reload());

    // 4. The API.
    const routes = new Hono();
    addIndexRoutes(routes, { daemon, rib, borders, metrics });
    addAuditRoutes(routes, { index: new IndexRows(daemon.database), rib, reloads });
    addRevokedHostsRoute(routes, daemon);
    addRetireRoute(routes, { daemon, rib, borders });
    const direct = addRouterRoutes(routes, { daemon, rib, routerDriver, reloads, borders });
    addMapRoutes(routes, { rib, reloads, files }, daemon.events);
    addQueryRoutes(routes, { rib, router, isOff: isOff("query") });
    serve(routes, API.watchApp, async (c) => streamWatch(c, watches, c.req.param("app")));
    const context = featureContext({ daemon, routes, rib, files, reloads, borders, routerDriver });
    const sockets = webSocketRoutes(watches, routerDriver);
    const checkSigned = publicationCheck({ borders, metrics });
    await daemon.serve(context, Object.values(features), { sockets, direct, checkSigned });
    // The stack closes in reverse order, so the daemon stops serving before the components above are closed.
    this.#closing.add(() => daemon.stop());
    this.#closing.add(() => reloads.close());
    this.#closing.add(recordOwnName(daemon));
    introduceToExistingRegions(daemon, config.borders.existing_regions, borders, rib);
  }
}

/** Creates the map, which is empty until it is loaded. */
function openRib(daemon: Daemon, files: RibFiles, reportToRegion: RepairRequests["tell"]): Rib {
  const rib = new Rib({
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
    if (event.kind === "changed") rib.onChanged(event.rows);
  });
  return rib;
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
function watchSkippedItems(
  daemon: Daemon,
  { rib, borders, files }: { readonly rib: Rib; readonly borders: PublisherAuth; readonly files: RibFiles },
): void {
  daemon.watchFinding("unusable-authorities", () => borders.fault);
  daemon.watchFinding("unusable-switches", () => files.complaint);
  daemon.watchFinding("quarantined-rows", () => {
    const { size } = rib.quarantine;
    if (size === 0) return undefined;
    return `lookups are ignoring ${size} invalid rows of the index: \`patina quarantine list\` shows the reasons`;
  });
}

/** The map, and how far a lookup can rely on it right now. */
function currentMap(daemon: Daemon, { fib, regions }: Rib, reloads: Reloads, borders: PublisherAuth): RouterMap {
  // The index may lack changes if another router's writes are overdue, or if this router cannot save them.
  const isStale = daemon.freshness.late.size > 0 || daemon.database.refusesWrites;
  return { fib, regions, complete: daemon.hasSynced && reloads.isLoaded, expected: borders.regions, isStale };
}

function webSocketRoutes(watches: Watches, { router }: RouterDriver) {
  return new Map([
    ["/v1/watch", watchSocket(watches)],
    [LINK_PATH, linkSocket(router.feed)],
  ]);
}
