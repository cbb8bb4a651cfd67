/**
 * Wires together the components with which a worker resolves apps anywhere in the fleet. The data flows like this:
 *
 *   own replica ──► parts ──► feed ──► routers
 *                     ▼
 *   a router ─────► source ──► view (a cache) ──► watches ──► clients that watch an app in all regions
 *                     └──────► watchFeed ───────────────────► clients that watch an app in this region
 *
 * A "part" is an app's state in one region. A router (a global index server) supplies the other regions' parts over a
 * WebSocket (`link`), and this region's too while the replica is stale. Without routers, a peer does the latter.
 */
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import type { CatalogParts } from "@patina/features";
import { connectToRouters, systemClock as clock, Watches } from "@patina/view-io";
import { addViewMetrics } from "@patina/telemetry";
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
import { RegionAppStates } from "../machines/region-parts.js";
import { staleMsOf } from "../machines/staleness.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import type { Workers } from "../machines/workers.js";
import type { Routers } from "../routers/routers.js";
import { watchIsolation, watchUnreachableRouters } from "./connectivity-findings.js";
import { FollowedFile } from "./followed-file.js";
import { ownCatalog } from "./own-catalog.js";
import { OwnNames } from "./own-names.js";
import { WriteWaiter } from "./read-your-writes.js";
import { openRouterFeed, openWatchFeed } from "./region-feeds.js";
import { regionPeers } from "./region-peers.js";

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
  /** Reads each app's state in this region from the replica. */
  readonly parts: RegionAppStates;
  /** Lets a lookup wait until the replica has the client's own write. */
  readonly waiting: WriteWaiter;
  /** The feed to which routers subscribe. */
  readonly feed: Feed;
  /** The feed for clients that watch an app in this region. While the replica is stale, it has borrowed data. */
  readonly watchFeed: Feed;
  /** Combines this region's machines with those of the other regions. */
  readonly source: WorkerSource;
  readonly view: View;
  /** Streams the view's changes to the clients that watch apps across regions. */
  readonly watches: Watches;
  /** All machines of this region, for the features that list them. */
  readonly catalog: CatalogParts;
}

/** What listeners receive instead of an app's name when any app may have changed. */
const ALL_APPS = undefined;

/** Creates and starts the components. They are closed when the agent stops. */
export function openWorkerView(options: WorkerViewOptions): WorkerView {
  const { daemon, routers, rules, keepMs } = options;

  // Read this region's apps from the replica, and offer them to the routers.
  const { address, advertise = address } = daemon.config.gossip;
  const parts = new RegionAppStates({ ...options, ownAddress: advertise });
  const waiting = new WriteWaiter(daemon);
  const feed = openRouterFeed(options, parts, waiting);
  // While gossip fails, the probe tries the peers' HTTP ports, to tell a blocked gossip port from a broken network.
  const probe = new PeerProbe(daemon);

  // Add the other regions' apps, which come from a router.
  const source = new WorkerSource({
    clock,
    viewConfig,
    linkConfig: routerLinkConfig,
    connect: connectToRouters,
    routers: () => routers.urlsInOrderFor(daemon.nodeId),
    peers: regionPeers(daemon),
    own: ownRegion(options, parts, probe),
    rules,
    keepMs,
    // These gauges are read only when metrics are scraped, by which time `view` and `watches` below exist.
    onUpdate: addViewMetrics(daemon.metrics.registry, { followed: () => view.size, watchers: () => watches.watchers }),
  });
  reportProblems(options, source, parts, probe);

  // Cache the combined results, and stream their changes to clients.
  const view: View = new View({ clock, config: viewConfig, source });
  const watches: Watches = new Watches({ view, rules, ownRegion: daemon.database.cluster.name, isOff: () => false });
  const file = openCacheFile(options, source, view);
  const watchFeed = openWatchFeed(parts, source, daemon.database.cluster.generation);

  daemon.onStop(async () => {
    await file.waitForLogRestart();
    for (const component of [watchFeed, watches, file, view, source, parts]) component.close();
  });
  const catalog = ownCatalog({ daemon, rules, feed, source, view });
  return { parts, waiting, feed, watchFeed, source, view, watches, catalog };
}

/** Notes failures of the link to the routers, and registers the warnings for `patina status`. */
function reportProblems(
  options: WorkerViewOptions,
  source: WorkerSource,
  parts: RegionAppStates,
  probe: PeerProbe,
): void {
  const { daemon, routers } = options;
  source.link.onStatusChange(() => {
    if (source.link.failure !== undefined) routers.noteFailure();
  });
  watchUnreachableRouters(daemon, routers, source);
  daemon.watchFinding("oversized-apps", () => parts.oversizedAppsWarning);
  watchIsolation(daemon, source, probe);
}

/** Saves the other regions' machines in SQLite, so that a restarted worker can serve them even without a router. */
function openCacheFile({ daemon, keepMs }: WorkerViewOptions, source: WorkerSource, view: View): FollowedFile {
  // The daemon flushes the file's write-ahead log on another thread.
  const restartLog = async (path: string): Promise<void> => daemon.restartWalOf(path);
  return new FollowedFile({ dir: daemon.config.node_dir, log: daemon.log, source, view, keepMs, restartLog });
}

/** Gives `WorkerSource` this region's apps, and the facts from which it decides whether to rely on the replica. */
function ownRegion(
  { daemon, appReader, workers, routers }: WorkerViewOptions,
  parts: RegionAppStates,
  probe: PeerProbe,
): OwnRegion {
  // DNS ignores case, so `names` finds the real spellings of a lower-case name, such as `Shop` for `shop`.
  const spellingListeners = new Set<(name: string) => void>();
  const names = new OwnNames(daemon, appReader, parts, (name) => spellingListeners.forEach((notify) => notify(name)));
  const writes = new OwnWrites(daemon);
  return {
    name: daemon.database.cluster.name,
    worker: daemon.database.owners.self.worker,

    // `isStandalone` says that the worker is configured without routers, and knows none. `isWholeFleet` says that the
    // worker's peers have confirmed this, so no other region exists.
    isStandalone: () => routers.isStandalone,
    isWholeFleet: () => routers.isWholeFleet,

    // Whether this agent wrote the machine while its replica was stale, so that a router's data may lack the write.
    hasWritten: (app, id) => writes.wasWrittenWhileStale(app, id),
    replyOf: (app) => parts.replyOf(app), // The app's state in the replica.
    spellingsOf: (lower) => names.spellingsOf(lower),
    staleMs: () => staleMsOf(daemon),
    isFrozen: () => daemon.replica.is("unwritable"),
    isSettling: () => daemon.replica.is("settling"),
    prefersOldLists: () => !daemon.replica.may("replace-old-lists"),

    // A worker is "cut off" while it reaches less than half of its region. The next three facts describe such a worker.
    hasRollCall: () => workers.hasRollCall, // The routers tell the worker which hosts are running.
    reachesNoPeer: () => probe.reachesNone, // Not even the peers' HTTP ports respond.
    cutOffSinceMs: () => workers.cutOffSinceMs,

    onChanged: (listener) => {
      // A change in the facts above can affect every app.
      workers.onCutOffChanged(() => listener(ALL_APPS));
      routers.onWholeFleetChanged(() => listener(ALL_APPS));
      probe.onChanged(() => listener(ALL_APPS));
      daemon.onEvent((event) => {
        if (event.kind === "freshness" && event.freshness.staleSinceMs !== event.before.staleSinceMs)
          listener(ALL_APPS, "age"); // The machines are the same, and only their staleness has changed.
      });
      // A change of a spelling or of an app's state is reported with the affected name.
      spellingListeners.add(listener);
      parts.onChanged(listener);
    },
  };
}
