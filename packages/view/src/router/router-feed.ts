/** Sends a router's view to the workers that follow apps through it. */
import { asAppError } from "@patina/base";
import type { Clock } from "../clock.js";
import { Feed, type FeedSource } from "../link/feed.js";
import type { AppReply, FleetPart, KnownPlace } from "../link/messages.js";
import type { Seen, View } from "../view.js";
import { aged } from "../sources/ages.js";
import type { RegionLinks } from "./region-links.js";

export interface RouterFeedOptions {
  readonly clock: Clock;
  readonly view: View;
  readonly links: RegionLinks;
  readonly appsMax: number;
}

export class RouterFeed implements FeedSource {
  readonly feed: Feed;
  readonly #options: RouterFeedOptions;
  readonly #held = new Map<string, { readers: number; readonly stop: () => void }>();
  /** By the region that is left out. All workers of a region share one text. */
  readonly #lines = new WeakMap<Seen, Map<string | undefined, string>>();
  #places: { readonly of: View["regions"]; readonly list: readonly KnownPlace[] } | undefined;

  constructor(options: RouterFeedOptions) {
    this.#options = options;
    this.feed = new Feed({ clock: options.clock, source: this, appsMax: options.appsMax, skipsRepeats: true });
  }

  hold(app: string): () => void {
    const held = this.#held.get(app) ?? {
      readers: 0,
      stop: this.#options.view.watch(app, () => this.feed.changed(app)),
    };
    this.#held.set(app, held);
    held.readers++;
    return () => {
      if (--held.readers > 0) return;
      held.stop();
      this.#held.delete(app);
    };
  }

  replyOf(app: string, without: string | undefined): string | undefined {
    try {
      const seen = this.#options.view.peek(app);
      return seen.isPending ? undefined : (this.#lines.get(seen)?.get(without) ?? this.#lineOf(seen, without));
    } catch (thrown) {
      return JSON.stringify({ app, failure: asAppError(thrown).message });
    }
  }

  /** A followed app is as old as the slowest link that still counts as working. */
  status(): ReturnType<FeedSource["status"]> {
    const { clock, links } = this.#options;
    const all = [...links.all().values()];
    const working = all.filter(({ failure, mirror }) => failure === undefined && mirror.isInUse);
    const unreached = all.filter(({ failure }) => failure !== undefined).length;
    const nowMs = clock.monotonicMs();
    const ages = working.map(({ mirror }) => nowMs - mirror.allCurrentAtMs).filter(Number.isFinite);
    const flaws = {
      ...(links.view.complete ? {} : { behind: true as const }),
      ...(unreached === 0 ? {} : { unreached }),
    };
    return { generation: 0, lag_ms: Math.max(0, ...ages), ...flaws };
  }

  regions(): readonly KnownPlace[] {
    const { regions } = this.#options.view;
    if (this.#places?.of === regions) return this.#places.list;
    const list = [...regions].map(([region, location]) => (location === undefined ? { region } : { region, location }));
    this.#places = { of: regions, list };
    return list;
  }

  #lineOf(seen: Seen, without: string | undefined): string {
    const { placement, isBlind, names, madeMs } = seen;
    const isOther = ({ region }: { readonly region: string }): boolean => region !== without;
    const sinceMs = this.#options.clock.monotonicMs() - madeMs;
    const regions = placement.regions.filter(isOther).map((region) => aged(region, sinceMs));
    const more = { ...(isBlind ? { blind: true as const } : {}), ...(names === undefined ? {} : { names }) };
    const reply: AppReply<FleetPart> = {
      app: placement.app,
      part: { regions, missing: placement.missing.filter(isOther), ...more },
    };
    const line = JSON.stringify(reply);
    // A text with an age is right only now.
    if (regions.every(({ ageMs }) => ageMs === 0))
      this.#lines.set(seen, (this.#lines.get(seen) ?? new Map<string | undefined, string>()).set(without, line));
    return line;
  }
}
