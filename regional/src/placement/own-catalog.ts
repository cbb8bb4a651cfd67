/**
 * Supplies the catalog of all machines in this region, for the features that list them. It subscribes to the worker's
 * own feed of app updates as a router would, but over a link (a subscriber's connection) within the process.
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
    mayHave: () => true,
    follow: (app) => follow(view, app),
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
function follow(view: View, app: string): Promise<unknown> | undefined {
  try {
    if (appNameProblem(app) !== undefined || !view.poll(app, "own").isPending) return undefined;
  } catch (thrown) {
    if (asAppError(thrown).code !== "too-many") throw thrown;
    return undefined;
  }
  return settled(view, app, "own").catch(() => undefined);
}
