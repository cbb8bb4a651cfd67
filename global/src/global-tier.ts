/**
 * Assembles a router (a global agent) on top of the daemon, and shuts it down in order. It has three main components:
 * - `Rib` builds the map, an in-memory table of which regions run each app (`fib`), from the replicated index.
 * - `RouterDriver` resolves apps, by looking them up in the map and fetching their machines from those regions.
 * - `PublisherAuth` checks that each publication to the index really comes from its region.
 */
import { serve } from "@patina/api";
import { API } from "@patina/contract";
import { type Daemon } from "@patina/daemon";
import { LINK_PATH, linkSocket, streamWatch, Watches, watchSocket } from "@patina/view-io";
import { defaultRouterConfig, type Feature, gradesOf, type RegionState, Rib } from "@patina/placement";
import { Closing, systemNow } from "@patina/system";
import { RouterMetrics, watchView } from "@patina/telemetry";
import { Hono } from "hono";
import type { GlobalConfig } from "./config.js";
import { Borders } from "./index/borders.js";
import { featureContext } from "./feature-context.js";
import * as features from "./features.js";
import { Doubts } from "./regions/doubts.js";
import { recordOwnName } from "./own-name.js";
import { introduceRouters, introduceToExistingRegions } from "./regions/introductions.js";
import { logContacts, recordRegionOutages } from "./regions/outages.js";
import { Resolving } from "./placement/resolving.js";
import { Reloads } from "./index/reloads.js";
import { RibFiles } from "./index/rib-files.js";
import { StoreRows } from "./index/store-rows.js";
import { addAuditRoutes } from "./index/audit-routes.js";
import { addIndexRoutes, publicationCheck } from "./index/index-routes.js";
import { addRevokedHostsRoute } from "./index/revoked-hosts-route.js";
import { addMapRoutes } from "./index/map-routes.js";
import { addQueryRoutes } from "./query/query-routes.js";
import { addRetireRoute } from "./index/retire-route.js";
import { addRouterRoutes } from "./placement/router-routes.js";

export class GlobalTier {
  readonly #closing = new Closing();
  #reloads: Reloads | undefined;

  private constructor() {}

  /** Starts serving. From now on this object stops the daemon, even if this throws `config-invalid` or `port-in-use`. */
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
    const files = new RibFiles(config.node_dir, log);
    this.#closing.add(async () => files.close());
    const rib = openRib(daemon, files, (region) => doubts.tell(region));
    const doubts = new Doubts((region) => rib.regions.get(region)?.apis ?? [], log);
    this.#closing.add(() => doubts.close());
    const metrics = new RouterMetrics(daemon.metrics.registry, {
      apps: () => rib.fib.size,
      quarantined: () => rib.quarantine.size,
    });
    const reloads = (this.#reloads = new Reloads(rib));
    const borders = await openBorders(daemon, config);
    this.#closing.add(() => borders.close());
    watchLeftOut(daemon, { rib, borders, files });
    const { keep, address_column: addressColumn, only, spill: spills } = config.endpoints;
    const rules = { addressColumn, only, spills };
    const isOff = (feature: Feature) => (): boolean => files.switches.features.includes(feature);
    const resolving: Resolving = new Resolving({
      map: () => {
        const { fib, regions } = rib;
        const isStale = daemon.freshness.late.size > 0 || daemon.store.refusesWrites;
        return { fib, regions, complete: daemon.hasSynced && reloads.isLoaded, expected: borders.regions, isStale };
      },
      switches: () => files.switches,
      onDoubt: (doubt) => doubts.tell(doubt),
      onUpdate: watchView(daemon.metrics.registry, {
        followed: () => resolving.router.view.size,
        watchers: () => watches.watchers,
      }),
      metrics,
      config: { ...defaultRouterConfig, silentKeepMs: keep * 1000, endpointRules: rules },
    });
    const { router } = resolving;
    this.#closing.add(() => router.close());
    watchRegions(daemon, { rib, borders, metrics, resolving });
    const watches: Watches = new Watches({ view: router.view, rules, isOff: isOff("watch") });
    this.#closing.add(() => watches.close());
    rib.follow((app) => router.source.onRoutes(app));
    // The map is loaded in steps, because loading a large map at once would block the main thread for longer than the
    // watchdog allows. An error while loading makes the process exit.
    reloads.again().catch(() => undefined);
    files.onSwitched(() => reloads.again());
    const routes = new Hono();
    addIndexRoutes(routes, { daemon, rib, borders, metrics });
    addAuditRoutes(routes, { index: new StoreRows(daemon.store), rib, reloads });
    addRevokedHostsRoute(routes, daemon);
    addRetireRoute(routes, { daemon, rib, borders });
    const direct = addRouterRoutes(routes, { daemon, rib, resolving, reloads, borders });
    addMapRoutes(routes, { rib, reloads, files }, daemon.events);
    addQueryRoutes(routes, { rib, router, isOff: isOff("query") });
    serve(routes, API.watchApp, async (c) => streamWatch(c, watches, c.req.param("app")));
    const context = featureContext({ daemon, routes, rib, files, reloads, borders, resolving });
    const sockets = new Map([
      ["/v1/watch", watchSocket(watches)],
      [LINK_PATH, linkSocket(router.feed)],
    ]);
    await daemon.serve(context, Object.values(features), {
      sockets,
      direct,
      checkSigned: publicationCheck({ borders, metrics }),
    });
    this.#closing.add(() => daemon.stop());
    this.#closing.add(() => reloads.close());
    this.#closing.add(recordOwnName(daemon));
    introduceToExistingRegions(daemon, config.borders.existing_regions, borders, rib);
  }
}

async function openBorders(daemon: Daemon, { borders, gossip }: GlobalConfig): Promise<Borders> {
  return Borders.open({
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
function watchLeftOut(
  daemon: Daemon,
  { rib, borders, files }: { readonly rib: Rib; readonly borders: Borders; readonly files: RibFiles },
): void {
  daemon.watchFinding("unusable-authorities", () => borders.fault);
  daemon.watchFinding("unusable-switches", () => files.complaint);
  daemon.watchFinding("quarantined-rows", () => {
    const { size } = rib.quarantine;
    if (size === 0) return undefined;
    return `lookups are ignoring ${size} invalid rows of the index: \`patina quarantine list\` shows the reasons`;
  });
}

/** Reports unreachable regions in metrics, findings and logs, and tells regions where the routers are. */
function watchRegions(
  daemon: Daemon,
  {
    rib,
    borders,
    metrics,
    resolving,
  }: { readonly rib: Rib; readonly borders: Borders; readonly metrics: RouterMetrics; readonly resolving: Resolving },
): void {
  const { router } = resolving;
  // A region whose CA has been removed is no longer expected. Its row stays, but its missing heartbeats raise no alert.
  const expected = (): RegionState[] => [...rib.regions.values()].filter(({ region }) => borders.mayPublish(region));
  metrics.watchRegions(() => gradesOf(expected(), systemNow(), resolving.config));
  const lost = (): string[] =>
    expected().flatMap(({ region }) => (router.links.find(region)?.contact === "lost" ? region : []));
  watchLost(daemon, lost);
  logContacts(daemon.log, router.links);
  recordRegionOutages(daemon, router.links, lost);
  const planIntroductions = introduceRouters(daemon, expected);
  borders.onRead(planIntroductions);
  rib.followRegions(planIntroductions);
}

/** The delay before `lost-region` is reported, because a restore can make a region unreachable for a moment. */
const REPORT_LOSS_AFTER_SECONDS = 10;

/**
 * Reports the regions that this router cannot query. Heartbeats would not show this, because a region can send them
 * while its own API is unreachable.
 */
function watchLost(daemon: Daemon, lost: () => readonly string[]): void {
  const text = (): string | undefined => {
    const names = lost();
    if (names.length === 0) return undefined;
    return `this router counts ${names.join(", ")} as lost: its agents are unreachable, or most of them are down`;
  };
  daemon.watchFinding("lost-region", text, REPORT_LOSS_AFTER_SECONDS);
}

/** Creates the map, which is empty until it is loaded. */
function openRib(daemon: Daemon, files: RibFiles, tell: Doubts["tell"]): Rib {
  const rib = new Rib({
    rows: new StoreRows(daemon.store),
    journal: files.journal,
    quarantine: files.quarantine,
    switches: () => files.switches,
    wallMs: () => systemNow().wallMs,
    onQuarantined: (row) => {
      const { table, app, region, reason, origin } = row;
      daemon.log.error({ table, app, region, reason, origin }, "a row was quarantined: lookups are ignoring it");
      files.saveQuarantine();
      setImmediate(() => tell({ region, reason, ...(app === undefined ? {} : { app }) }));
    },
  });
  daemon.onEvent((event) => {
    if (event.kind === "changed") rib.onChanged(event.rows);
  });
  return rib;
}
