/**
 * Some features list all machines of a region, rather than those of one app. They read a "catalog", which is filled
 * from one connection (`Link`) per region to an agent's stream of app updates (`Feed`). A worker's catalog has only its
 * own region, so a worker in `iad` supplies a single link, which leads to its own feed within the same process.
 */
import { appNameProblem, asAppError } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import type { CatalogParts } from "@patina/features";
import { settled, systemClock as clock } from "@patina/view-io";
import {
  columnsOf,
  connectLocally,
  defaultLinkConfig,
  type Feed,
  Link,
  type RegionLink,
  type RegionPart,
  sizeOfRegionPart,
  type View,
  type WorkerSource,
} from "@patina/view";

interface OwnCatalogInputs {
  readonly daemon: Daemon;
  readonly rules: EndpointRules;
  readonly feed: Feed;
  /** Its `borrowed` holds the apps that a worker with a stale replica reads through a router. */
  readonly source: WorkerSource;
  /** The cache of the apps that this worker subscribes to. */
  readonly view: View;
}

export function ownCatalog({ daemon, rules, feed, source, view }: OwnCatalogInputs): CatalogParts {
  const { name } = daemon.database.cluster;
  // Both ends of this link are in the same process, so it can ping less often than a link over the network.
  const config = { ...defaultLinkConfig, pingEveryMs: 1000 };
  return {
    rules,
    keepMs: Infinity, // The machines stay listed however long the link is silent.
    regions: () => [name],
    mayHave: () => true, // A worker has no index of apps by region, so it rules out no app in advance.
    follow: (app) => subscribeInOwnRegion(view, app),
    // The listener is called once, immediately, because no further region can appear.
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
      listener(name, link, source.borrowed);
    },
  };
}

/**
 * Subscribes to an app's endpoints in this region (`"own"`), and returns a promise if they are still on the way.
 *
 * The catalog already has every app from the worker's replica. If that replica is stale, however, the worker reads
 * through a router, and does so only for subscribed apps. If the view is full (`too-many`), the replica's data is used.
 */
function subscribeInOwnRegion(view: View, app: string): Promise<unknown> | undefined {
  try {
    if (appNameProblem(app) !== undefined) return undefined;
    const { isPending } = view.poll(app, "own"); // Polling starts the subscription.
    if (!isPending) return undefined;
  } catch (thrown) {
    if (asAppError(thrown).code !== "too-many") throw thrown;
    return undefined;
  }
  return settled(view, app, "own").catch(() => undefined);
}
