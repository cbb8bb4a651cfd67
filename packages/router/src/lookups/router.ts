/**
 * Wires together the components with which a router serves lookups: its links to the regions, its cache of apps (the
 * view), the resolver for `/placement`, and the feed for workers. Both the real agent and the simulator start a router
 * in this way.
 */
import type { Correction } from "@patina/placement";
import { type Feed, View, type ViewConfig } from "@patina/view";
import { RegionLinks, type RegionLinksOptions } from "./region-links.ts";
import { Resolver, type ResolverOptions } from "./resolver.ts";
import { RouterFeed } from "./router-feed.ts";
import { RouterSource, type RouterSourceOptions } from "./router-source.ts";

export interface RouterOptions
  extends RegionLinksOptions, Pick<ResolverOptions, "onAsked">, Pick<RouterSourceOptions, "isLocal"> {
  readonly viewConfig: ViewConfig;
  /** Called when the global index lists an app for a region that does not have it. */
  readonly onCorrection: (correction: Correction) => void;
}

export interface Router {
  readonly links: RegionLinks;
  /** The caller must call `source.onIndexEntriesChanged` whenever an app's entries in the index change. */
  readonly source: RouterSource;
  readonly view: View;
  readonly resolver: Resolver;
  /** Serves the workers' subscriptions. */
  readonly feed: Feed;
  readonly close: () => void;
}

export function startRouter(options: RouterOptions): Router {
  const { clock, viewConfig } = options;
  const links = new RegionLinks(options);
  const source = new RouterSource({ ...options, links });
  const view = new View({ clock, config: viewConfig, source });
  const resolver = new Resolver({ ...options, links, source, view });
  const { feed } = new RouterFeed({ clock, view, links, source, config: viewConfig });
  links.reconcile(); // Opens the links to the regions in the index, and from then on repeats by itself.
  const close = (): void => {
    feed.close();
    view.close();
    source.close();
    links.close();
  };
  return { links, source, view, resolver, feed, close };
}
