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
  // Both ends of this link are in the same process, so there is no connection that pings would have to test.
  const config = { ...defaultLinkConfig, pingEveryMs: 1000 };
  return {
    rules,
    keepMs: Infinity,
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
 * Subscribes to an app, and returns a promise if its data is still on the way. The catalog has every app, but a stale
 * worker gets a router's data only for subscribed apps. If the view is full, the catalog's own data is used.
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
