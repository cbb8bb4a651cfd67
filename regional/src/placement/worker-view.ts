/**
 * Wires together the components with which a worker resolves apps anywhere in the fleet. The data flows like this:
 *
 *   own replica ──► appStates ──► feed ──► routers
 *                     ▼
 *   a router ─────► source ──► view (a cache) ──► watches ──► clients that watch an app in all regions
 *                     └──────► watchFeed ───────────────────► clients that watch an app in this region
 */
import { isUpFor } from "@patina/base";
import { type Daemon, hasRoutersLocalApps, onLocalAppsChanged } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import type { CatalogParts } from "@patina/features";
import { everySeconds } from "@patina/system";
import { addViewMetrics } from "@patina/telemetry";
import {
  defaultViewConfig as viewConfig,
  type Feed,
  type Handover,
  type OwnRegion,
  type RegionPeers,
  routerLinkConfig,
  View,
  WorkerSource,
} from "@patina/view";
import { connectToRegions, connectToRouters, systemClock as clock, Watches } from "@patina/view-io";
import type { AppReader } from "../machines/app-reader.ts";
import { LateLeases, type LateState } from "../machines/late-leases.ts";
import type { MachineAvailability } from "../machines/machine-availability.ts";
import { OwnWrites } from "../machines/own-writes.ts";
import { RegionAppStates } from "../machines/region-app-states.ts";
import { catchUpLagMs, staleMsOf } from "../machines/staleness.ts";
import type { WorkerLiveness } from "../machines/worker-liveness.ts";
import type { Routers } from "../routers/routers.ts";
import { FollowedFile } from "./followed-file.ts";
import { ownCatalog } from "./own-catalog.ts";
import { OwnNames } from "./own-names.ts";
import { WriteWaiter } from "./read-your-writes.ts";
import { openRouterFeed, openWatchFeed } from "./region-feeds.ts";

interface WorkerViewOptions {
  readonly daemon: Daemon;
  readonly appReader: AppReader;
  readonly liveness: WorkerLiveness;
  readonly availability: MachineAvailability;
  readonly routers: Routers;
  readonly rules: EndpointRules;
  /** How long the last known machines of other regions are kept while no router is reachable. */
  readonly keepMs: number;
}

export interface WorkerView {
  readonly appStates: RegionAppStates;
  readonly writeWaiter: WriteWaiter;
  /** The feed to which routers subscribe. */
  readonly feed: Feed;
  /** The feed for clients that watch an app in this region. While the replica is stale, it has borrowed data. */
  readonly watchFeed: Feed;
  readonly source: WorkerSource;
  readonly view: View;
  readonly watches: Watches;
  /** All machines of this region, for the features that list them. */
  readonly catalog: CatalogParts;
}

/** What listeners receive instead of an app's name when any app may have changed. */
const ALL_APPS = undefined;

/** What an agent that closes for a restore leaves to the next one. */
interface Legacy {
  readonly borrowed: Handover | undefined;
  readonly late: LateState | undefined;
}

/** By node directory. An entry outlives its agent, and also a failed start on the restored database. */
const handovers = new Map<string, Legacy & { readonly expiry: NodeJS.Timeout }>();
const HANDOVER_KEEP_MS = 60_000;

function keepForNextAgent(dir: string, { borrowed, late }: Legacy): void {
  if (borrowed === undefined && late === undefined) return;
  const before = handovers.get(dir);
  clearTimeout(before?.expiry);
  handovers.set(dir, {
    borrowed: borrowed ?? before?.borrowed,
    late,
    expiry: setTimeout(() => handovers.delete(dir), HANDOVER_KEEP_MS).unref(),
  });
}

/** Creates and starts the components. They are closed when the agent stops. */
export function openWorkerView(options: WorkerViewOptions): WorkerView {
  const { daemon, routers, rules, keepMs } = options;

  // Read this region's apps from the replica, and offer them to the routers.
  const { address, advertise = address } = daemon.config.gossip;
  const legacy = handovers.get(daemon.config.node_dir);
  const lateLeases = new LateLeases(daemon, options.availability, legacy?.late);
  const appStates = new RegionAppStates({ ...options, lateLeases, ownAddress: advertise });
  const writeWaiter = new WriteWaiter(daemon);
  const feed = openRouterFeed(options, appStates, writeWaiter);

  // Add the other regions' apps, which come from a router.
  const source = new WorkerSource({
    clock,
    viewConfig,
    linkConfig: routerLinkConfig,
    connect: connectToRouters,
    routers: () => routers.urlsInOrderFor(daemon.nodeId),
    peers: regionPeers(daemon),
    handover: legacy?.borrowed,
    own: ownRegion(options, appStates),
    rules,
    keepMs,
    // These gauges are read only when metrics are scraped, by which time `view` and `watches` below exist.
    onUpdate: addViewMetrics(daemon.metrics.registry, { followed: () => view.size, watchers: () => watches.watchers }),
  });
  reportProblems(options, source, appStates);

  // Cache the combined results, and stream their changes to clients.
  const view: View = new View({ clock, config: viewConfig, source });
  const watches: Watches = new Watches({ view, rules, ownRegion: daemon.database.cluster.name, isOff: () => false });
  const file = openCacheFile(options, source, view);
  learnRegionsEarly(options, source, file);
  const watchFeed = openWatchFeed(daemon, appStates, source);

  daemon.onStop(async () => {
    await file.waitForLogRestart();
    const borrowed = source.borrowed.handOver();
    for (const component of [watchFeed, watches, file, view, source, appStates, lateLeases]) component.close();
    keepForNextAgent(daemon.config.node_dir, { borrowed, late: lateLeases.handOver() });
  });
  const catalog = ownCatalog({ daemon, rules, feed, source, view });
  return { appStates, writeWaiter, feed, watchFeed, source, view, watches, catalog };
}

/** Notes failures of the link to the routers, and registers the warnings for `patina status`. */
function reportProblems(options: WorkerViewOptions, source: WorkerSource, appStates: RegionAppStates): void {
  const { daemon, routers, liveness } = options;
  source.link.onStatusChange(() => {
    if (source.link.failure !== undefined) routers.noteFailure();
  });
  watchUnreachableRouters(daemon, routers, source);
  daemon.watchFinding("oversized-apps", () => appStates.oversizedAppsWarning);
  watchIsolation(daemon, source, liveness);
}

const LEARN_REGIONS_EVERY_SECONDS = 5;
/** A worker without lookups at the routers connects this often, to hear of new regions. */
const RELEARN_REGIONS_AFTER_MS = 60_000;

/**
 * A worker normally learns the fleet's regions with its first lookup at a router. With local apps, it needs them before
 * an outage of the routers, or it could not tell whether the name in `near=` is a region.
 */
function learnRegionsEarly({ daemon, routers }: WorkerViewOptions, source: WorkerSource, file: FollowedFile): void {
  let dueAtMs = -Infinity;
  let saved: WorkerSource["regions"] | undefined;
  const askIfNeeded = (): void => {
    const hasLocalApps = (daemon.database.orders.localApps?.patterns.length ?? 0) > 0;
    if (daemon.now().monotonicMs < dueAtMs || !hasLocalApps || routers.urlsInOrderFor(daemon.nodeId).length === 0)
      return;
    source.link.fetchOrPing(undefined, ({ api }) => {
      if (api === undefined || !source.hasMetRouter) return;
      dueAtMs = daemon.now().monotonicMs + RELEARN_REGIONS_AFTER_MS;
      if (saved !== source.regions) file.saveRegions();
      saved = source.regions;
    });
  };
  onLocalAppsChanged(daemon, askIfNeeded);
  daemon.onStop(everySeconds(LEARN_REGIONS_EVERY_SECONDS, askIfNeeded));
}

function openCacheFile({ daemon, keepMs }: WorkerViewOptions, source: WorkerSource, view: View): FollowedFile {
  const restartLog = async (path: string): Promise<void> => daemon.restartWalOf(path);
  return new FollowedFile({ dir: daemon.config.node_dir, log: daemon.log, source, view, keepMs, restartLog });
}

/** Gives `WorkerSource` this region's apps, and the facts from which it decides whether to rely on the replica. */
function ownRegion({ daemon, appReader, liveness, routers }: WorkerViewOptions, appStates: RegionAppStates): OwnRegion {
  const spellingListeners = new Set<(name: string) => void>();
  const names = new OwnNames(daemon, appReader, appStates, (name) =>
    spellingListeners.forEach((notify) => notify(name)),
  );
  const writes = new OwnWrites(daemon);
  return {
    name: daemon.database.cluster.name,
    worker: daemon.database.owners.self.worker,
    isStandalone: () => routers.isStandalone,
    isWholeFleet: () => routers.isWholeFleet,
    hasWritten: (app, id) => writes.wasWrittenWhileStale(app, id),
    replyOf: (app) => appStates.replyOf(app),
    spellingsOf: (lower) => names.spellingsOf(lower),
    isCurrent: () => daemon.replica.may("count-as-current"),
    localApps: () => daemon.database.orders.localApps,
    hasRoutersLocalApps: () => hasRoutersLocalApps(daemon),
    staleMs: () => staleMsOf(daemon),
    catchUpMs: () => catchUpLagMs(daemon),
    isFrozen: () => daemon.replica.is("unwritable"),
    hasRollCall: () => liveness.hasRollCall,
    reachesNoPeer: () => liveness.reachesNoPeer,
    cutOffSinceMs: () => liveness.cutOffSinceMs,
    onChanged: (listener) => {
      // A change in the facts above can affect every app.
      liveness.onIsolationChanged(() => listener(ALL_APPS));
      routers.onWholeFleetChanged(() => listener(ALL_APPS));
      onLocalAppsChanged(daemon, () => listener(ALL_APPS));
      daemon.onEvent((event) => {
        if (event.kind === "freshness" && event.freshness.staleSinceMs !== event.before.staleSinceMs)
          listener(ALL_APPS, "age"); // The machines are the same, and only their staleness has changed.
      });
      spellingListeners.add(listener);
      appStates.onChanged(listener);
    },
  };
}

/** The delay before `unreachable-routers` is reported. It is long enough for all routers to restart. */
const FAILING_SECONDS = 30;

/** If other workers can reach the routers, only this finding shows that this worker's remote data is ageing. */
function watchUnreachableRouters(daemon: Daemon, routers: Routers, source: WorkerSource): void {
  const text = (): string | undefined => {
    if (routers.isStandalone) return undefined;
    const { failure } = source.link;
    if (failure === undefined) return undefined;
    return `this worker cannot reach any router, so it is serving the last known endpoints of other regions: ${failure}`;
  };
  daemon.watchFinding("unreachable-routers", text, FAILING_SECONDS);
}

/** A worker is isolated if it has lost most of its peers, although it can borrow current data from one of them. */
function watchIsolation(daemon: Daemon, source: WorkerSource, liveness: WorkerLiveness): void {
  const { name } = daemon.database.cluster;
  const isIsolated = (): boolean => daemon.replica.is("minority") && source.borrowed.canBorrow;
  daemon.watchFinding("isolated-worker", () => {
    if (!isIsolated()) return undefined;
    if (source.borrowed.isLenderPeer)
      return `this worker gets no gossip from ${name}, so it takes its endpoint lists from a peer's HTTP port`;
    return liveness.reachesNoPeer
      ? `this worker reaches a router but no other host of ${name}, so it sends its clients to its own machines, or else to other regions`
      : `this worker gets no gossip from ${name}, so it takes that region's endpoint lists from a router, and its clients stay in ${name}`;
  });
}

/** Tells a stale worker where it can borrow its region's apps if no router relays them. */
function regionPeers(daemon: Daemon): RegionPeers {
  const { name, generation } = daemon.database.cluster;
  // Behind a closed gossip port, all peers seem dead. They are forgotten in time, and unknown after a restart.
  let lastKnown = [...daemon.apisAtLastStop.values()];
  const apis = (): readonly string[] => {
    const members = daemon.members();
    // Connections are rationed, so the members that are likely to respond come first.
    const responding = members.filter(({ state }) => isUpFor("work", state));
    if (members.length > 0) lastKnown = [...new Set([...responding, ...members].map(({ meta }) => meta.api))];
    return lastKnown;
  };
  const isLeftBehind = (): boolean => daemon.replica.is("left-behind");
  return { apis, generation, isLeftBehind, connect: (api, events) => connectToRegions(api, events, name) };
}
