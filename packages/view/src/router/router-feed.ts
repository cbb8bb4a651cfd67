/**
 * Supplies the feed through which workers subscribe to apps at a router. A worker gets each app's state in all regions
 * except its own, from the router's cache (the view), together with the lag of the router's links. A worker with a
 * stale replica can instead request `only` its own region, which `relay.ts` handles.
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

export interface RouterFeedOptions {
  readonly clock: Clock;
  readonly view: View;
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
/**
 * Regions with up to this lag share one figure, which covers any healthy link to a nearby region. Listing every region
 * would make each status several times as long.
 */
const SHARED_LAG_MAX_MS = 400;

export class RouterFeed implements FeedSource {
  readonly feed: Feed;
  readonly #options: RouterFeedOptions;
  readonly #heldApps: HeldApps;
  readonly #needs = new WeakMap<AppFormat, "endpoints" | "rows">();
  #status: { readonly untilMs: number; readonly status: Status } | undefined;
  /** The cached result of `regions()`. `of` is the map from which the list was built. */
  #places: { readonly of: View["regions"]; readonly list: readonly KnownPlace[] } | undefined;

  constructor(options: RouterFeedOptions) {
    const { clock, view, links, config } = options;
    this.#options = options;
    this.feed = new Feed({ clock, source: this, appsMax: config.appsMax });
    this.#heldApps = new HeldApps({
      view,
      config,
      isUnknown: (app) => !view.isKnown(app) && links.view.complete,
      onChanged: (app) => this.feed.changed(app),
    });
  }

  hold(app: string, format: AppFormat, reader: object): void {
    this.#heldApps.hold(app, this.#needOf(format), reader);
    if (format.only !== undefined) this.#options.source.relay(app, format.only);
  }

  release(app: string, format: AppFormat, reader: object): void {
    if (format.only !== undefined) this.#options.source.endRelay(app, format.only);
    this.#heldApps.release(app, this.#needOf(format), reader);
  }

  replyOf(app: string, format: AppFormat): AppReply<AnyPart> | undefined {
    const { clock, links, view } = this.#options;
    // The view reports an app's next change only after the app has been read, so read it even for a relay.
    const { placement, isPending, hasPartialMap, names, madeMs } = view.peek(app, this.#needOf(format));
    if (format.only !== undefined) return relayedReply(links.find(format.only), app, clock.monotonicMs());
    if (isPending) return undefined;
    const isOther = ({ region }: { readonly region: string }): boolean => region !== format.without;
    const sinceMs = clock.monotonicMs() - madeMs;
    const regions = placement.regions.filter(isOther).map((region) => aged(region, sinceMs));
    // `blind` tells the worker that the app may run in further regions. `names` has other spellings of its name.
    const optionalFields = {
      ...(hasPartialMap ? { blind: true as const } : {}),
      ...(names === undefined ? {} : { names }),
    };
    return { app, part: { regions, missing: placement.missing.filter(isOther), ...optionalFields } };
  }

  status({ only }: AppFormat): Status {
    const nowMs = this.#options.clock.monotonicMs();
    if (only !== undefined) return relayedStatus(this.#options.links.find(only), nowMs);
    if (this.#status === undefined || nowMs > this.#status.untilMs) {
      const untilMs = nowMs + STATUS_KEEP_MS;
      this.#status = { untilMs, status: this.#statusAt(untilMs) };
    }
    return this.#status.status;
  }

  /** Working links share one lag, apart from slow ones. A stale region's age is sent in each app's state instead. */
  #statusAt(nowMs: number): Status {
    const { links } = this.#options;
    const allLinks = [...links.all()];
    const workingLinks = allLinks.filter(([, { failure, mirror }]) => failure === undefined && mirror.isInUse);
    const unreached = allLinks.filter(
      ([region, it]) =>
        it.failure !== undefined || it.staleness.sinceMs !== undefined || links.unheard.all.includes(region),
    ).length;
    const lags = workingLinks
      .map(([region, { mirror }]) => [region, nowMs - mirror.allCurrentAtMs] as const)
      .filter(([, ms]) => Number.isFinite(ms));
    const lagMs = Math.max(0, ...lags.flatMap(([, ms]) => (ms <= SHARED_LAG_MAX_MS ? ms : [])));
    const slow = lags.flatMap(([region, ms]) => (ms > lagMs ? [[region, Math.ceil(ms - lagMs)] as const] : []));
    const flaws = {
      ...(links.view.complete ? {} : { behind: true as const }),
      ...(unreached === 0 ? {} : { unreached }),
      ...(slow.length === 0 ? {} : { slow }),
    };
    // An app whose changes take longer has its own lag, which is the greatest among its regions.
    const late = new Map<string, number>();
    for (const [app, atMs] of workingLinks.flatMap(([, { mirror }]) => mirror.lateApps()))
      if (Number.isFinite(atMs)) late.set(app, Math.max(late.get(app) ?? 0, nowMs - atMs));
    return { generation: 0, lag_ms: lagMs, late: [...late], ...flaws };
  }

  regions(): readonly KnownPlace[] {
    const { regions } = this.#options.view;
    if (this.#places?.of === regions) return this.#places.list;
    const list = [...regions].map(([region, location]) => (location === undefined ? { region } : { region, location }));
    this.#places = { of: regions, list };
    return list;
  }

  /**
   * Whether the router needs whole rows for this worker. A worker with different endpoint rules may read columns that
   * the router does not normally fetch.
   */
  #needOf(format: AppFormat): "endpoints" | "rows" {
    const known = this.#needs.get(format);
    if (known !== undefined) return known;
    const need =
      format.columns !== undefined && hasColumns(this.#options.links.columns, format.columns) ? "endpoints" : "rows";
    this.#needs.set(format, need);
    return need;
  }
}
