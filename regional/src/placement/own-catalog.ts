/**
 * Supplies the data for a worker's catalog, which lists the machines of all apps. Routers use the same catalog code, so
 * the catalog expects a connection (`Link`) to an agent in each region. A worker lists only its own region. Its catalog
 * therefore gets a single link, which leads back to the worker itself.
 */
import { appNameProblem, asAppError } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import type { CatalogParts } from "@patina/features";
import { snapshotWhenLoaded, systemClock as clock } from "@patina/view-io";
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
import { onStalenessToggled } from "../machines/staleness.ts";

interface OwnCatalogInputs {
  readonly daemon: Daemon;
  readonly rules: EndpointRules;
  readonly feed: Feed;
  readonly source: WorkerSource;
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
    follow: (app) => subscribeInOwnRegion(view, app),
    hold: (app) => {
      // `follow` has refused the app if its name is invalid or the view is full.
      if (!view.isSubscribed(app)) return () => undefined;
      source.borrowed.hold(app);
      return () => {
        void subscribeInOwnRegion(view, app); // The client's next request would otherwise have to borrow the app again.
        source.borrowed.release(app);
      };
    },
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
      // The catalog learns the replica's state from the link's pings. The next regular ping would come too late, and the
      // catalog would disagree with the other interfaces meanwhile.
      onStalenessToggled(daemon, () => link.fetchOrPing(undefined, () => undefined));
      daemon.onStop(() => link.close());
      addRegion(ownRegion, link, source.borrowed);
    },
  };
}

/**
 * Subscribes to an app's endpoints in this region (`"own"`). Returns a promise if the endpoints have yet to arrive.
 *
 * The subscription matters while the worker's replica is stale. The worker then fetches fresher copies from a
 * lender, but only of subscribed apps. If the view is full (`too-many`), the catalog keeps using the replica.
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
  return snapshotWhenLoaded(view, app, "own").catch(() => undefined);
}
