/**
 * Wires together the components with which a worker resolves apps anywhere in the fleet:
 * - `RegionParts` reads apps from the worker's own replica, and a feed sends their changes to subscribers such as
 *   routers.
 * - `WorkerSource` adds the other regions, which it receives over a link (a WebSocket) to a router.
 * - The view caches the combined result for each app that clients have requested.
 *
 * While the worker's replica is stale, it also reads its own region through the router.
 */
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import type { CatalogParts } from "@patina/features";
import { everySeconds } from "@patina/system";
import { connectToRouters, systemClock as clock, Watches } from "@patina/view-io";
import { watchView } from "@patina/telemetry";
import {
  defaultViewConfig as viewConfig,
  type Feed,
  type OwnRegion,
  routerLinkConfig,
  View,
  WorkerSource,
} from "@patina/view";
import type { AppReader } from "../machines/app-reader.js";
import { OwnWrites } from "../machines/own-writes.js";
import { PeerProbe } from "../machines/peer-probe.js";
import { RegionParts } from "../machines/region-parts.js";
import { staleMsOf } from "../machines/staleness.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import type { Workers } from "../machines/workers.js";
import type { Routers } from "../routers/routers.js";
import { FollowedFile } from "./followed-file.js";
import { ownCatalog } from "./own-catalog.js";
import { OwnNames } from "./own-names.js";
import { WriteWaiter } from "./read-your-writes.js";
import { openRouterFeed, openWatchFeed } from "./region-feeds.js";

export interface WorkerViewOptions {
  readonly daemon: Daemon;
  readonly appReader: AppReader;
  readonly workers: Workers;
  readonly availability: MachineAvailability;
  readonly routers: Routers;
  readonly rules: EndpointRules;
  /** How long the last known machines of other regions are kept while no router is reachable. */
  readonly keepMs: number;
}

export interface WorkerView {
  readonly parts: RegionParts;
  readonly waiting: WriteWaiter;
  /** The feed to which routers subscribe. */
  readonly feed: Feed;
  /**
   * The feed for clients that watch one app in this region. Unlike `feed`, it serves a router's data while this worker
   * is stale.
   */
  readonly watchFeed: Feed;
  readonly source: WorkerSource;
  readonly view: View;
  readonly watches: Watches;
  /** All machines of this region, for the features that list them. */
  readonly catalog: CatalogParts;
}

/** The delay before `unreachable-routers` is reported. It is long enough for all routers to restart. */
const FAILING_SECONDS = 30;
/** What listeners receive instead of an app's name when any app may have changed. */
const ALL_APPS = undefined;

/** Creates and starts the components. They are closed when the agent stops. */
export function openWorkerView(options: WorkerViewOptions): WorkerView {
  const { daemon, routers, rules, keepMs } = options;
  const { address, advertise = address } = daemon.config.gossip;
  const parts = new RegionParts({ ...options, ownAddress: advertise });
  const waiting = new WriteWaiter(daemon);
  const feed = openRouterFeed(options, parts, waiting);
  // While gossip fails, the probe tries the peers' HTTP ports, to tell a blocked gossip port from a broken network.
  const probe = new PeerProbe(daemon);
  const source = new WorkerSource({
    clock,
    viewConfig,
    linkConfig: routerLinkConfig,
    connect: connectToRouters,
    routers: () => routers.inOrder(daemon.nodeId),
    own: ownRegion(options, parts, probe),
    rules,
    keepMs,
    onUpdate: watchView(daemon.metrics.registry, { followed: () => view.size, watchers: () => watches.watchers }),
  });
  source.link.onStatusChange(() => {
    if (source.link.failure !== undefined) routers.noteFailure();
  });
  daemon.watchFinding(
    "unreachable-routers",
    () => (routers.isStandalone ? undefined : unreachableRoutersText(source.link)),
    FAILING_SECONDS,
  );
  daemon.watchFinding("oversized-apps", () => parts.fault);
  watchIsolation(options, source, probe);
  const view: View = new View({ clock, config: viewConfig, source });
  const watches: Watches = new Watches({ view, rules, ownRegion: daemon.database.cluster.name, isOff: () => false });
  const restartLog = async (path: string): Promise<void> => daemon.restartLogOf(path);
  // Saves the other regions' machines, so that a restarted worker can serve them even if no router is reachable.
  const file = new FollowedFile({ dir: daemon.config.node_dir, log: daemon.log, source, view, keepMs, restartLog });
  const watchFeed = openWatchFeed(parts, source, daemon.database.cluster.generation);
  daemon.onStop(async () => {
    await file.settled();
    for (const component of [watchFeed, watches, file, view, source, parts]) component.close();
  });
  const catalog = ownCatalog({ daemon, rules, feed, source, view });
  return { parts, waiting, feed, watchFeed, source, view, watches, catalog };
}

/**
 * The text of `unreachable-routers`. If other workers can reach the routers, only this finding shows that this worker's
 * data about other regions is ageing.
 */
function unreachableRoutersText({ failure }: WorkerSource["link"]): string | undefined {
  return failure === undefined
    ? undefined
    : `this worker cannot reach any router, so it is serving the last known endpoints of other regions: ${failure}`;
}

/**
 * Reports `isolated-worker` while this worker reaches few of its peers, but a router has current data from one. The
 * text says where the clients' traffic goes.
 */
function watchIsolation({ daemon, workers }: WorkerViewOptions, source: WorkerSource, probe: PeerProbe): void {
  const { name } = daemon.database.cluster;
  // `borrowed` is this region's data as read through a router.
  const isIsolated = (): boolean => workers.cutOffSinceMs !== undefined && source.borrowed.isCurrent;
  daemon.onStop(everySeconds(1, () => probe.tick(isIsolated())));
  daemon.watchFinding("isolated-worker", () => {
    if (!isIsolated()) return undefined;
    return probe.reachesNone
      ? `this worker reaches a router but no other host of ${name}, so it sends its clients to other regions`
      : `this worker gets no gossip from ${name}, so it takes that region's endpoint lists from a router, and its clients stay in ${name}`;
  });
}

/** Gives `WorkerSource` this region's apps, and the facts from which it decides whether to rely on the replica. */
function ownRegion(
  { daemon, appReader, workers, routers }: WorkerViewOptions,
  parts: RegionParts,
  probe: PeerProbe,
): OwnRegion {
  // DNS ignores case, so `names` finds the real spellings of a lower-case name, such as `Shop` for `shop`.
  const listeners = new Set<(name: string) => void>();
  const names = new OwnNames(daemon, appReader, parts, (name) => listeners.forEach((listener) => listener(name)));
  const writes = new OwnWrites(daemon);
  return {
    name: daemon.database.cluster.name,
    worker: daemon.database.owners.self.worker,
    isStandalone: () => routers.isStandalone,
    isWholeFleet: () => routers.isWholeFleet,
    hasWritten: (app, id) => writes.has(app, id),
    replyOf: (app) => parts.replyOf(app),
    spellingsOf: (lower) => names.spellingsOf(lower),
    staleMs: () => staleMsOf(daemon),
    isFrozen: () => daemon.database.refusesWrites,
    // In a roll call, the routers tell a worker that reaches few of its peers which hosts are running.
    hasRollCall: () => workers.hasRollCall,
    reachesNoPeer: () => probe.reachesNone,
    cutOffSinceMs: () => workers.cutOffSinceMs,
    onChanged: (listener) => {
      workers.onCutOff(() => listener(ALL_APPS));
      routers.onWholeFleetChanged(() => listener(ALL_APPS));
      probe.onChanged(() => listener(ALL_APPS));
      daemon.onEvent((event) => {
        if (event.kind === "freshness" && event.freshness.staleSinceMs !== event.before.staleSinceMs)
          listener(ALL_APPS, "age");
      });
      listeners.add(listener);
      parts.onChanged(listener);
    },
  };
}
