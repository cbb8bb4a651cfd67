/** Creates a worker's two feeds: one for routers, and one for clients that watch an app. */
import type { Daemon } from "@patina/daemon";
import { systemClock as clock } from "@patina/view-io";
import {
  type AppReply,
  defaultViewConfig as viewConfig,
  Feed,
  type RegionPart,
  replicaStatus,
  type WorkerSource,
} from "@patina/view";
import { appNames } from "../machines/app-list.js";
import type { AppReader } from "../machines/app-reader.js";
import type { RegionAppStates } from "../machines/region-app-states.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import type { WorkerLiveness } from "../machines/worker-liveness.js";
import type { Routers } from "../routers/routers.js";
import { parseToken, type WriteWaiter } from "./read-your-writes.js";

interface RouterFeedInputs {
  readonly daemon: Daemon;
  readonly appReader: AppReader;
  readonly liveness: WorkerLiveness;
  readonly availability: MachineAvailability;
  readonly routers: Pick<Routers, "isWholeFleet">;
}

/**
 * Opens the feed for routers. This feed always serves the replica, with a status that says how reliable the data is.
 */
export function openRouterFeed(
  { daemon, appReader, liveness, availability, routers }: RouterFeedInputs,
  appStates: RegionAppStates,
  writeWaiter: WriteWaiter,
): Feed {
  const { generation } = daemon.database.cluster;
  const feed = new Feed({
    clock,
    appsMax: viewConfig.appsMax,
    source: {
      replyOf: (app) => appStates.replyOf(app),
      status: () => ({
        generation,
        lag_ms: 0,
        excluded: availability.excluded,
        ...replicaStatus(daemon.replica, clock.monotonicMs()),
        ...(liveness.hasRollCall && { witnessed: true }),
        ...(routers.isWholeFleet && { whole_fleet: true }),
      }),
      apps: () => (appStates.trackReplica().may("list-apps") ? appNames(daemon, appReader) : undefined),
      wait: async (token, withinMs) => writeWaiter.waitForWrite(parseToken(token), withinMs),
    },
  });
  appStates.onChanged((app) => (app === undefined ? feed.changedAll() : feed.changed(app)));
  daemon.onStop(() => feed.close());
  return feed;
}

/**
 * Opens the feed for clients that watch an app. This feed normally serves the replica too. But the replica can become
 * stale, for example if the gossip port is blocked. The feed then serves copies that `borrowed` relays through a
 * router from another agent of the region.
 */
export function openWatchFeed(appStates: RegionAppStates, { borrowed }: WorkerSource, generation: number): Feed {
  const replyOf = (app: string): AppReply<RegionPart> | undefined => {
    if (borrowed.isAwaited(app)) return undefined; // Send nothing until the relayed copy arrives.
    const fromReplica = appStates.replyOf(app);
    const relayed = borrowed.replacementFor(app, fromReplica.part);
    if (relayed === undefined) return fromReplica;
    // The relayed copy may itself have been missing changes for `staleMs`. Clients see only `age_ms`, so raise that
    // field to at least `staleMs`.
    const { part, staleMs } = relayed;
    return { app, part: staleMs > (part.age_ms ?? 0) ? { ...part, age_ms: staleMs } : part };
  };
  const feed = new Feed({
    clock,
    appsMax: viewConfig.appsMax,
    source: {
      replyOf,
      status: () => ({ generation, lag_ms: 0 }),
      hold: (app) => borrowed.hold(app),
      release: (app) => borrowed.release(app),
    },
  });
  appStates.onChanged((app) => (app === undefined ? feed.changedAll() : feed.changed(app)));
  borrowed.onChanged((app) => feed.changed(app));
  return feed;
}
