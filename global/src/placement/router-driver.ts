/**
 * Gives the `Router` the real clock and real sockets, and records its results in the metrics. If a region denies an app
 * that the index lists for it, `onWrongRow` has the region repair the index.
 */
import type { Correction, Placement, ResolveOptions, RouterConfig, Switches } from "@patina/placement";
import { type Resolved, type Router, type RouterMap, startRouter } from "@patina/router";
import type { RouterMetrics } from "@patina/telemetry";
import { defaultLinkConfig, defaultViewConfig } from "@patina/view";
import { connectToRegions, systemClock } from "@patina/view-io";
import type { WrongRow } from "../regions/repair-requests.ts";

export interface RouterDriverOptions {
  readonly config: RouterConfig;
  /** Returns the in-memory index. */
  readonly map: () => RouterMap;
  /** Returns what an operator has turned off at this router. */
  readonly switches: () => Switches;
  readonly isLocal: (app: string) => boolean;
  readonly metrics: RouterMetrics;
  readonly onWrongRow: (wrongRow: WrongRow) => void;
  /** Called whenever an app's state arrives from a region. */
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
      onCorrection: (correction) => this.#reportWrongRow(correction),
    });
  }

  /** The promise may reject with `too-many`. */
  async resolve(app: string, options: ResolveOptions): Promise<Resolved> {
    return new Promise((resolve) => this.resolveWithCallback(app, options, resolve));
  }

  resolveWithCallback(
    app: string,
    options: ResolveOptions,
    done: (resolved: Resolved) => void,
    earlier?: Resolved,
  ): void {
    const report = (resolved: Resolved): void => {
      this.recordLookupResult(resolved.placement.result);
      done(resolved);
    };
    this.router.resolver.resolve(app, options, report, earlier);
  }

  recordLookupResult(result: Placement["result"]): void {
    this.#options.metrics.onResolved(result);
  }

  /** As in a circuit breaker, `open` means that none of the region's agents is responding. */
  connectionHealthOf(region: string): { readonly rttMs: number | null; readonly circuit: "open" | "closed" } {
    const link = this.router.links.find(region);
    return { rttMs: link?.rttMs ?? null, circuit: link?.failure === undefined ? "closed" : "open" };
  }

  #reportWrongRow({ region, app, generation }: Correction): void {
    this.#options.metrics.onCorrection();
    this.#options.onWrongRow({ region, app, reason: `generation ${generation} of the region denies it` });
  }
}
