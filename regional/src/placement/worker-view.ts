/** Assembles how a worker answers for the whole fleet: the feed of its own region, its link to the routers, and the view of both. */
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import type { CatalogParts } from "@patina/features";
import { connectToRouters, systemClock as clock, Watches } from "@patina/view-io";
import { watchView } from "@patina/telemetry";
import {
  columnsOf,
  connectLocally,
  defaultLinkConfig,
  defaultViewConfig as viewConfig,
  Feed,
  Link,
  type OwnRegion,
  type RegionLink,
  type RegionPart,
  routerLinkConfig,
  sizeOfRegionPart,
  View,
  WorkerSource,
} from "@patina/view";
import { appNames } from "../machines/app-list.js";
import type { Detail } from "../machines/detail.js";
import { RegionParts } from "../machines/region-parts.js";
import { staleMsOf } from "../machines/staleness.js";
import type { Vouching } from "../machines/vouching.js";
import type { Workers } from "../machines/workers.js";
import type { Routers } from "../routers/routers.js";
import { FollowedFile } from "./followed-file.js";
import { OwnNames } from "./own-names.js";
import { parseToken, Waiting } from "./read-your-writes.js";

export interface WorkerViewOptions {
  readonly daemon: Daemon;
  readonly detail: Detail;
  readonly workers: Workers;
  readonly vouching: Vouching;
  readonly routers: Routers;
  readonly rules: EndpointRules;
  /** How long other regions keep their machines without any router. */
  readonly keepMs: number;
}

export interface WorkerView {
  readonly parts: RegionParts;
  readonly waiting: Waiting;
  /** For the links of routers. */
  readonly feed: Feed;
  readonly source: WorkerSource;
  readonly view: View;
  readonly watches: Watches;
  /** All machines of the own region, for the features that list them. */
  readonly catalog: CatalogParts;
}

/** A restart of all routers takes less. */
const FAILING_SECONDS = 30;

/** Everything ends when the agent stops. */
export function openWorkerView(options: WorkerViewOptions): WorkerView {
  const { daemon, routers, rules, keepMs } = options;
  const parts = new RegionParts(options);
  const waiting = new Waiting(daemon);
  const feed = feedOf(options, parts, waiting);
  const source = new WorkerSource({
    clock,
    viewConfig,
    linkConfig: routerLinkConfig,
    connect: connectToRouters,
    routers: () => routers.inOrder(daemon.nodeId),
    own: ownRegion(options, parts),
    rules,
    keepMs,
    onUpdate: watchView(daemon.metrics.registry, { followed: () => view.size, watchers: () => watches.watchers }),
  });
  source.link.onStanding(() => (source.link.failure === undefined ? undefined : routers.noteFailure()));
  daemon.watchFault("unreachable-routers", () => linkFault(source.link), FAILING_SECONDS);
  daemon.watchFault("oversized-apps", () => parts.fault);
  const view: View = new View({ clock, config: viewConfig, source });
  const watches: Watches = new Watches({ view, rules, ownRegion: daemon.store.cluster.name, isOff: () => false });
  const file = new FollowedFile({ dir: daemon.config.node_dir, log: daemon.log, source, view, keepMs });
  daemon.onStop(() => {
    for (const part of [watches, file, view, source.link, parts]) part.close();
  });
  return { parts, waiting, feed, source, view, watches, catalog: ownCatalog(options, feed) };
}

/** Other workers may reach the routers, and then nothing else shows that this worker's lists of far machines get old. */
function linkFault({ failure }: WorkerSource["link"]): string | undefined {
  return failure === undefined
    ? undefined
    : `this worker reaches no router, so it lists other regions' machines as last known: ${failure}`;
}

function feedOf({ daemon, detail, workers }: WorkerViewOptions, parts: RegionParts, waiting: Waiting): Feed {
  const { generation } = daemon.store.cluster;
  const feed = new Feed({
    clock,
    appsMax: viewConfig.appsMax,
    source: {
      replyOf: (app) => parts.replyOf(app),
      status: () => ({
        generation,
        lag_ms: 0,
        ...(daemon.hasSynced ? {} : { behind: true }),
        ...(workers.cutOffSinceMs === undefined ? {} : { unreached: 1 }),
        ...(daemon.freshness.staleSinceMs === undefined ? {} : { stale_ms: staleMsOf(daemon) }),
        ...(daemon.freshness.isUneven ? { uneven: true } : {}),
      }),
      // An agent without a disk cannot catch up, and what it has is better than no answer.
      apps: () => (parts.hasSynced() || daemon.store.refusesWrites ? appNames(daemon, detail) : undefined),
      wait: async (token, withinMs) => waiting.until(parseToken(token), withinMs),
    },
  });
  parts.onChanged((app) => (app === undefined ? feed.changedAll() : feed.changed(app)));
  daemon.onStop(() => feed.close());
  return feed;
}

function ownRegion({ daemon, detail, workers }: WorkerViewOptions, parts: RegionParts): OwnRegion {
  const listeners = new Set<(name: string) => void>();
  const names = new OwnNames(daemon, detail, parts, (name) => listeners.forEach((listener) => listener(name)));
  return {
    name: daemon.store.cluster.name,
    replyOf: (app) => parts.replyOf(app),
    spellingsOf: (lower) => names.spellingsOf(lower),
    staleMs: () => staleMsOf(daemon),
    cutOffSinceMs: () => workers.cutOffSinceMs,
    onChanged: (listener) => {
      workers.onCutOff(() => listener(undefined));
      daemon.onEvent((event) => {
        if (event.kind === "freshness" && event.freshness.staleSinceMs !== event.before.staleSinceMs)
          listener(undefined);
      });
      listeners.add(listener);
      parts.onChanged(listener);
    },
  };
}

function ownCatalog({ daemon, rules }: WorkerViewOptions, feed: Feed): CatalogParts {
  const { name } = daemon.store.cluster;
  // Nothing comes between the two ends, so the link has nothing to check.
  const config = { ...defaultLinkConfig, pingEveryMs: 1000 };
  return {
    rules,
    keepMs: Infinity,
    regions: () => [name],
    mayHave: () => true,
    onRegion: (listener) => {
      const connect = connectLocally<RegionPart>(feed, clock);
      const link: RegionLink = new Link({
        clock,
        config,
        connect,
        columns: columnsOf(rules),
        agents: () => [name],
        sizeOf: sizeOfRegionPart,
      });
      daemon.onStop(() => link.close());
      listener(name, link);
    },
  };
}
