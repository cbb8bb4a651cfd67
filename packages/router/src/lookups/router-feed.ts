/**
 * Supplies the apps that a router pushes to subscribing workers. A worker in iad subscribes in one of two formats:
 *
 * - `{ without: "iad" }` is the normal format. The worker reads iad from its own replica, and gets the other regions
 *   from the router's cache, `view`.
 * - `{ only: "iad" }` requests a relay, because the worker's replica is stale. The router passes on the data that it
 *   receives from iad.
 */
import {
  type AnyPart,
  type AppFormat,
  type AppReply,
  type Clock,
  Feed,
  type FeedSource,
  hasColumns,
  type KnownPlace,
  type View,
  type ViewConfig,
  withAddedAge,
} from "@patina/view";
import { HeldApps } from "./held-apps.ts";
import type { RegionLinks } from "./region-links.ts";
import { relayedReply, relayedStatus } from "./relay.ts";
import type { RouterSource } from "./router-source.ts";
import { routerStatus } from "./router-status.ts";

export interface RouterFeedOptions {
  readonly clock: Clock;
  readonly view: View;
  /** The router's connections to the regions. */
  readonly links: RegionLinks;
  readonly source: Pick<RouterSource, "startRelay" | "endRelay">;
  readonly config: ViewConfig;
}

type Status = ReturnType<FeedSource["status"]>;

/**
 * How long the status is cached, because thousands of workers request it every second. The lags in the status are
 * computed for the moment when it expires, so a cached status never understates them.
 */
const STATUS_KEEP_MS = 10;

export class RouterFeed implements FeedSource {
  readonly feed: Feed;
  readonly #options: RouterFeedOptions;
  /** Keeps the apps that have subscribers in the cache. */
  readonly #heldApps: HeldApps;
  /** Caches whether a format needs only the machines' endpoint columns, or their whole rows. */
  readonly #detailByFormat = new WeakMap<AppFormat, "endpoints" | "rows">();
  #cachedStatus: { readonly untilMs: number; readonly status: Status } | undefined;
  /** The cached result of `regions()`. `of` is the map from which the list was built. */
  #cachedRegions: { readonly of: View["regions"]; readonly list: readonly KnownPlace[] } | undefined;

  constructor(options: RouterFeedOptions) {
    const { clock, view, links, config } = options;
    this.#options = options;
    this.feed = new Feed({ clock, source: this, appsMax: config.appsMax });
    this.#heldApps = new HeldApps({
      view,
      config,
      // A name that is not an app, such as a typo, has a smaller quota. The router can rule out that the app exists
      // only once its index of apps is completely loaded.
      isUnknown: (app) => !view.isKnown(app) && links.index.complete,
      onChanged: (app) => this.feed.changed(app),
    });
  }

  /** Subscribes a worker (`reader`) to an app. Each worker may use only its share of the router's subscriptions. */
  hold(app: string, format: AppFormat, reader: object): void {
    this.#heldApps.hold(app, this.#detailFor(format), reader);
    if (format.only !== undefined) this.#options.source.startRelay(app, format.only);
  }

  release(app: string, format: AppFormat, reader: object): void {
    if (format.only !== undefined) this.#options.source.endRelay(app, format.only);
    this.#heldApps.release(app, this.#detailFor(format), reader);
  }

  /** Returns the app's state to send to a worker, or undefined while the router is itself waiting for the app. */
  replyOf(app: string, format: AppFormat): AppReply<AnyPart> | undefined {
    const { clock, links, view } = this.#options;
    // Read the cache even for a relay, which ignores the result. After reporting one change, the cache reports no more
    // until the app is read again, so the relay would otherwise stop getting updates.
    const {
      placement,
      isPending,
      isUnsettled,
      hasPartialMap,
      names,
      madeMs: cachedAtMs,
    } = view.subscribeAndRead(app, this.#detailFor(format));
    if (format.only !== undefined) return relayedReply(links.find(format.only), app, clock.monotonicMs());
    if (isPending) return undefined;

    // Leave out the worker's own region. The other regions' data has aged in the cache, so add that time to its age.
    const isOtherRegion = ({ region }: { readonly region: string }): boolean => region !== format.without;
    const missing = placement.missing.filter(isOtherRegion);
    if (isUnsettled && (hasPartialMap || missing.length > 0)) return undefined;
    const cachedForMs = clock.monotonicMs() - cachedAtMs;
    const regions = placement.regions.filter(isOtherRegion).map((region) => withAddedAge(region, cachedForMs));
    // `blind` tells the worker that the app may run in further regions. `names` has other spellings of its name.
    const optionalFields = {
      ...(hasPartialMap ? { blind: true as const } : {}),
      ...(names === undefined ? {} : { names }),
      ...(placement.local && { local: placement.local }),
    };
    return { app, part: { regions, missing, ...optionalFields } };
  }

  /** Answers a worker's ping with the lag of the router's connections to the regions. */
  status({ only }: AppFormat): Status {
    const nowMs = this.#options.clock.monotonicMs();
    if (only !== undefined) return relayedStatus(this.#options.links.find(only), nowMs);
    if (this.#cachedStatus === undefined || nowMs > this.#cachedStatus.untilMs) {
      const untilMs = nowMs + STATUS_KEEP_MS;
      this.#cachedStatus = { untilMs, status: routerStatus(this.#options.links, untilMs) };
    }
    return this.#cachedStatus.status;
  }

  /** Returns the fleet's regions and their locations. Every ping calls this, so the list is cached. */
  regions(): readonly KnownPlace[] {
    const { regions } = this.#options.view;
    if (this.#cachedRegions?.of === regions) return this.#cachedRegions.list;
    const list = [...regions].map(([region, location]) => (location === undefined ? { region } : { region, location }));
    this.#cachedRegions = { of: regions, list };
    return list;
  }

  /**
   * Returns `endpoints` if the columns that the router normally fetches are enough for this format, and otherwise
   * `rows`. A worker can need further columns if its endpoint rules differ from the router's.
   */
  #detailFor(format: AppFormat): "endpoints" | "rows" {
    const cached = this.#detailByFormat.get(format);
    if (cached !== undefined) return cached;
    const hasEnoughColumns = format.columns !== undefined && hasColumns(this.#options.links.columns, format.columns);
    const detail = hasEnoughColumns ? "endpoints" : "rows";
    this.#detailByFormat.set(format, detail);
    return detail;
  }
}
