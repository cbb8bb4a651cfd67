/** Creates a worker's two feeds: one for routers, and one for clients that watch an app. */
import type { Daemon } from "@patina/daemon";
import { everySeconds } from "@patina/system";
import { systemClock as clock } from "@patina/view-io";
import {
  type AppReply,
  borrowedAgeMs,
  defaultViewConfig as viewConfig,
  Feed,
  type RegionPart,
  replicaStatus,
  type WorkerSource,
} from "@patina/view";
import { appNames } from "../machines/app-list.ts";
import type { AppReader } from "../machines/app-reader.ts";
import type { RegionAppStates } from "../machines/region-app-states.ts";
import type { MachineAvailability } from "../machines/machine-availability.ts";
import { onStalenessToggled, staleMsOf } from "../machines/staleness.ts";
import type { WorkerLiveness } from "../machines/worker-liveness.ts";
import type { Routers } from "../routers/routers.ts";
import { parseToken, type WriteWaiter } from "./read-your-writes.ts";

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
      isListPartial: () => !daemon.replica.may("finish-list"),
      wait: async (token, withinMs) => writeWaiter.waitForWrite(parseToken(token), withinMs),
    },
  });
  appStates.onChanged((app) => (app === undefined ? feed.changedAll() : feed.changed(app)));
  daemon.onStop(() => feed.close());
  return feed;
}

/** How often a watch repeats an unchanged app whose age is above 0. */
const REPEAT_AGED_EVERY_SECONDS = 4;

/**
 * Opens the feed for clients that watch an app. This feed normally serves the replica too. But the replica can become
 * stale, for example if the gossip port is blocked. The feed then serves the copies that `borrowed` fetches from a
 * router or a peer. Its clients see no status, so each state's `age_ms` covers the staleness of its source.
 */
export function openWatchFeed(daemon: Daemon, appStates: RegionAppStates, { borrowed }: WorkerSource): Feed {
  /** The apps whose last state had an age. That age changes even while the machines stay the same. */
  const agedApps = new Set<string>();
  const replyOf = (app: string): AppReply<RegionPart> | undefined => {
    if (borrowed.isAwaited(app)) return undefined; // Send nothing until the borrowed copy arrives.
    const fromReplica = appStates.replyOf(app);
    const lent = borrowed.replacementFor(app, fromReplica.part);
    const part = lent?.part ?? fromReplica.part;
    if (part === undefined) return fromReplica;
    const ageMs = lent ? borrowedAgeMs(lent, clock.monotonicMs()) : Math.max(part.age_ms ?? 0, staleMsOf(daemon));
    if (ageMs === 0) return fromReplica;
    agedApps.add(app);
    return { app, part: { ...part, age_ms: ageMs } };
  };
  const { generation } = daemon.database.cluster;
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
  onStalenessToggled(daemon, () => feed.changedAll());
  const repeatAgedApps = (): void => {
    const apps = [...agedApps];
    agedApps.clear(); // The feed reads only the apps that are still watched, which adds them again.
    for (const app of apps) feed.changed(app);
  };
  daemon.onStop(everySeconds(REPEAT_AGED_EVERY_SECONDS, repeatAgedApps));
  return feed;
}
