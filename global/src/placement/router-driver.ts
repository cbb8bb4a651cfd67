/**
 * Runs the logic with which a router resolves apps (`Router` from `@patina/view`) on the real clock and real sockets.
 * It records the results in the metrics. When a region says that it does not have an app which the index lists there (a
 * "correction"), it also reports the wrong row, so that the region's publisher can repair the index.
 */
import { connectToRegions, systemClock } from "@patina/view-io";
import type { Correction, Placement, ResolveOptions, RouterConfig, Switches } from "@patina/placement";
import type { RouterMetrics } from "@patina/telemetry";
import {
  defaultLinkConfig,
  defaultViewConfig,
  type Resolved,
  type Router,
  type RouterMap,
  startRouter,
} from "@patina/view";
import type { WrongRow } from "../regions/repair-requests.js";

export interface RouterDriverOptions {
  readonly config: RouterConfig;
  readonly map: () => RouterMap;
  readonly switches: () => Switches;
  readonly metrics: RouterMetrics;
  readonly onWrongRow: (wrongRow: WrongRow) => void;
  readonly onUpdate: () => void;
}

export class RouterDriver {
  readonly config: RouterConfig;
  readonly router: Router;
  readonly #options: RouterDriverOptions;

  constructor(options: RouterDriverOptions) {
    this.#options = options;
    this.config = options.config;
    this.router = startRouter({
      ...options,
      clock: systemClock,
      linkConfig: defaultLinkConfig,
      viewConfig: defaultViewConfig,
      connect: connectToRegions,
      onAsked: (outcome, tookMs) => options.metrics.onAsk(outcome, tookMs / 1000),
      onCorrection: (correction) => this.#correct(correction),
    });
  }

  /** Resolves an app by asking its regions. The promise may reject with `too-many`. */
  async resolve(app: string, options: ResolveOptions): Promise<Placement> {
    return new Promise((resolve) => this.ask(app, options, resolve));
  }

  /**
   * The callback form of `resolve`. If nothing has changed since `earlier`, `done` receives that same object. See
   * `Resolver.resolve`.
   */
  ask(app: string, options: ResolveOptions, done: (placement: Placement) => void, earlier?: Placement): void {
    const report = ({ placement, corrections }: Resolved): void => {
      for (const correction of corrections) this.#correct(correction);
      this.count(placement.result);
      done(placement);
    };
    this.router.resolver.resolve(app, options, report, earlier);
  }

  count(result: Placement["result"]): void {
    this.#options.metrics.onResolved(result);
  }

  /**
   * The state of the connection to a region. As in a circuit breaker, `open` means that none of its agents is
   * responding.
   */
  healthOf(region: string): { readonly rttMs: number | null; readonly circuit: "open" | "closed" } {
    const link = this.router.links.find(region);
    return { rttMs: link?.rttMs ?? null, circuit: link?.failure === undefined ? "closed" : "open" };
  }

  #correct({ region, app, generation }: Correction): void {
    this.#options.metrics.onCorrection();
    this.#options.onWrongRow({ region, app, reason: `generation ${generation} of the region denies it` });
  }
}
