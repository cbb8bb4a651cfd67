/**
 * Creates a worker's two feeds: one for routers, and one for clients that watch an app. A feed sends an app's state in
 * this region (a `part`) to its subscribers whenever the state changes.
 */
import type { Daemon } from "@patina/daemon";
import { systemClock as clock } from "@patina/view-io";
import { type AppReply, defaultViewConfig as viewConfig, Feed, type RegionPart, type WorkerSource } from "@patina/view";
import { appNames } from "../machines/app-list.js";
import type { AppReader } from "../machines/app-reader.js";
import type { RegionParts } from "../machines/region-parts.js";
import { staleMsOf } from "../machines/staleness.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import type { Workers } from "../machines/workers.js";
import { parseToken, type WriteWaiter } from "./read-your-writes.js";

interface RouterFeedInputs {
  readonly daemon: Daemon;
  readonly appReader: AppReader;
  readonly workers: Workers;
  readonly availability: MachineAvailability;
}

/** Routers always get the worker's own replica, with a status that says how reliable it is. */
export function openRouterFeed(
  { daemon, appReader, workers, availability }: RouterFeedInputs,
  parts: RegionParts,
  waiting: WriteWaiter,
): Feed {
  const { generation } = daemon.database.cluster;
  const feed = new Feed({
    clock,
    appsMax: viewConfig.appsMax,
    source: {
      replyOf: (app) => parts.replyOf(app),
      status: () => ({
        // This number rises when the region is restored from a backup, which makes all earlier responses obsolete.
        generation,
        // This is the delay in sending changes on. The replica's own age is reported in `stale_ms`.
        lag_ms: 0,
        // The workers that were most recently drained or removed.
        excluded: availability.excluded,
        // This worker has not caught up with its region yet.
        ...(!daemon.hasSynced && { behind: true }),
        // This worker reaches less than half of its region.
        ...(workers.cutOffSinceMs !== undefined && { unreached: 1 }),
        // Although it is cut off, this worker knows from the routers which hosts are running.
        ...(workers.hasRollCall && { witnessed: true }),
        ...(daemon.freshness.staleSinceMs !== undefined && { stale_ms: staleMsOf(daemon) }),
        // Some member of the region lags in replication. If it is the one that tells the routers which apps the region
        // has, their index may be outdated.
        ...(daemon.freshness.isUneven && { uneven: true }),
      }),
      // The list of all apps is withheld until the agent has caught up. An agent with an unwritable disk cannot catch
      // up, so it sends its old list, which is better than no response.
      apps: () => (parts.hasSynced() || daemon.database.refusesWrites ? appNames(daemon, appReader) : undefined),
      // A token identifies a client's write. This waits until the replica has that write.
      wait: async (token, withinMs) => waiting.until(parseToken(token), withinMs),
    },
  });
  parts.onChanged((app) => (app === undefined ? feed.changedAll() : feed.changed(app)));
  daemon.onStop(() => feed.close());
  return feed;
}

/**
 * Watching clients normally get the worker's replica too. But if, say, its gossip port is blocked, the replica goes
 * stale. `borrowed` then fetches the watched apps from another agent of the region, relayed by a router.
 */
export function openWatchFeed(parts: RegionParts, { borrowed }: WorkerSource, generation: number): Feed {
  const replyOf = (app: string): AppReply<RegionPart> | undefined => {
    if (borrowed.isAwaited(app)) return undefined; // Send nothing until the relayed copy arrives.
    const fromReplica = parts.replyOf(app);
    const fromRouter = borrowed.replacementFor(app, fromReplica.part);
    if (fromRouter === undefined) return fromReplica;
    // The relayed copy can be stale too. The age that clients see must then be at least `staleMs`.
    const { part, staleMs } = fromRouter;
    return { app, part: staleMs > (part.age_ms ?? 0) ? { ...part, age_ms: staleMs } : part };
  };
  const feed = new Feed({
    clock,
    appsMax: viewConfig.appsMax,
    source: {
      replyOf,
      status: () => ({ generation, lag_ms: 0 }),
      // An app is held while a client watches it, so that it is read through a router whenever the replica is stale.
      hold: (app) => borrowed.hold(app),
      release: (app) => borrowed.release(app),
    },
  });
  parts.onChanged((app) => (app === undefined ? feed.changedAll() : feed.changed(app)));
  borrowed.onChanged((app) => feed.changed(app));
  return feed;
}
