/**
 * Supplies the data for the feed through which workers subscribe to apps at a router. A worker in iad, for example,
 * subscribes in one of two formats:
 *
 * - Normally, `{ without: "iad" }`. It has its own region already, and gets the others from the router's cache, `view`.
 * - While its replica is stale, also `{ only: "iad" }`. The router then relays what its connection to iad receives.
 */
import type { Clock } from "../clock.js";
import type { ViewConfig } from "../config.js";
import { Feed } from "../feed/feed.js";
import type { FeedSource, AppFormat } from "../feed/source.js";
import { aged } from "../sources/ages.js";
import type { View } from "../view.js";
import type { AnyPart, AppReply, KnownPlace } from "../wire/messages.js";
import { hasColumns } from "../wire/parts.js";
import { HeldApps } from "./held-apps.js";
import type { RegionLinks } from "./region-links.js";
import { relayedReply, relayedStatus } from "./relay.js";
import type { RouterSource } from "./router-source.js";
import { routerStatus } from "./router-status.js";

export interface RouterFeedOptions {
  readonly clock: Clock;
  readonly view: View;
  /** The router's connections to the regions. */
  readonly links: RegionLinks;
  readonly source: Pick<RouterSource, "relay" | "endRelay">;
  readonly config: ViewConfig;
}

type Status = ReturnType<FeedSource["status"]>;

/**
 * Thousands of workers request the status every second, so it is cached for this long. Its lags are computed for the
 * end of that time, so that they are never too low.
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
      // Names that are not apps, such as typos, have a smaller quota. To recognise them, the router must have loaded
      // its whole index of apps. That index is `links.view`, which is not the cache `view`.
      isUnknown: (app) => !view.isKnown(app) && links.view.complete,
      onChanged: (app) => this.feed.changed(app),
    });
  }

  /** Subscribes a worker (`reader`) to an app. Each worker may use only its share of the router's subscriptions. */
  hold(app: string, format: AppFormat, reader: object): void {
    this.#heldApps.hold(app, this.#detailFor(format), reader);
    if (format.only !== undefined) this.#options.source.relay(app, format.only);
  }

  release(app: string, format: AppFormat, reader: object): void {
    if (format.only !== undefined) this.#options.source.endRelay(app, format.only);
    this.#heldApps.release(app, this.#detailFor(format), reader);
  }

  /** Returns the app's state, which is sent when a worker subscribes and after each change. */
  replyOf(app: string, format: AppFormat): AppReply<AnyPart> | undefined {
    const { clock, links, view } = this.#options;
    // A relay (`only`) does not use this result, but the cache reports an app's next change only after a read.
    const { placement, isPending, hasPartialMap, names, madeMs: cachedAtMs } = view.peek(app, this.#detailFor(format));
    if (format.only !== undefined) return relayedReply(links.find(format.only), app, clock.monotonicMs());
    if (isPending) return undefined; // The router is itself still waiting for the app.

    // Leave out the worker's own region, and add the time spent in the cache to the age of the others' data.
    const isOtherRegion = ({ region }: { readonly region: string }): boolean => region !== format.without;
    const cachedForMs = clock.monotonicMs() - cachedAtMs;
    const regions = placement.regions.filter(isOtherRegion).map((region) => aged(region, cachedForMs));
    // `blind` tells the worker that the app may run in further regions. `names` has other spellings of its name.
    const optionalFields = {
      ...(hasPartialMap ? { blind: true as const } : {}),
      ...(names === undefined ? {} : { names }),
    };
    return { app, part: { regions, missing: placement.missing.filter(isOtherRegion), ...optionalFields } };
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

  /** Lists the fleet's regions and their locations, also for each ping. */
  regions(): readonly KnownPlace[] {
    const { regions } = this.#options.view;
    if (this.#cachedRegions?.of === regions) return this.#cachedRegions.list;
    const list = [...regions].map(([region, location]) => (location === undefined ? { region } : { region, location }));
    this.#cachedRegions = { of: regions, list };
    return list;
  }

  /**
   * Whether the router needs whole rows for this worker. A worker with different endpoint rules may read columns that
   * the router does not normally fetch.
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
