/**
 * Supplies the data for a worker's catalog, from which some features list all machines rather than those of one app.
 * The catalog's code is shared with routers, so it expects a connection (`Link`) to an agent in each region. A worker
 * lists only its own region, and therefore gives it a single link, which leads back to the worker itself.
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
  /** The stream of app updates that this worker serves from its replica. */
  readonly feed: Feed;
  readonly source: WorkerSource;
  /** The cache of the apps that this worker subscribes to. */
  readonly view: View;
}

export function ownCatalog({ daemon, rules, feed, source, view }: OwnCatalogInputs): CatalogParts {
  const { name: ownRegion } = daemon.database.cluster;
  // Both ends of this link are in the same process, so it can ping less often than a link over the network.
  const config = { ...defaultLinkConfig, pingEveryMs: 1000 };
  return {
    rules,
    keepMs: Infinity, // The machines stay listed however long the link is silent.
    regions: () => [ownRegion],
    mayHave: () => true, // Could this region have the app? Only a router has an index that could rule that out.
    follow: (app) => subscribeInOwnRegion(view, app), // Called when a client requests an app.
    // The catalog calls this to be told of each region's link. Here, the only region is added at once.
    onRegion: (addRegion) => {
      const connect = connectLocally<RegionPart>(feed, clock);
      const link: RegionLink = new Link({
        clock,
        config,
        connect,
        columns: columnsOf(rules),
        agents: () => [ownRegion], // A placeholder for the address, which an in-process connection does not need.
        sizeOf: sizeOfRegionPart,
      });
      daemon.onStop(() => link.close());
      // While this worker's replica is stale, `borrowed` has fresher copies of apps, fetched through a router.
      addRegion(ownRegion, link, source.borrowed);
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
