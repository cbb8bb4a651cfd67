/** Prometheus metrics of a router: its results, requests, and how complete its map is. */
import { Counter, Gauge, Histogram, type Registry } from "prom-client";
import { LATENCY_BUCKETS } from "./load-metrics.js";

export interface RouterSources {
  readonly apps: () => number;
  readonly quarantined: () => number;
  readonly watchers: () => number;
}

export class RouterMetrics {
  /** One counter per result, prepared in advance, since this is the hottest counter. */
  readonly #resolutions = new Map<string, Counter.Internal>();
  readonly #resolutionsByResult: Counter<"result">;
  readonly #registry: Registry;
  readonly #asks: Counter<"outcome">;
  readonly #askSeconds: Histogram;
  readonly #corrections: Counter;
  readonly #refusals: Counter<"reason">;

  constructor(registry: Registry, { apps, quarantined, watchers }: RouterSources) {
    this.#registry = registry;
    const registers = [registry];
    const resolutions = { name: "patina_resolutions_total", help: "Resolutions, by result." };
    this.#resolutionsByResult = new Counter({ ...resolutions, labelNames: ["result"], registers });
    const asks = { name: "patina_region_asks_total", help: "Requests to agents of regions, by outcome." };
    this.#asks = new Counter({ ...asks, labelNames: ["outcome"], registers });
    const askSeconds = {
      name: "patina_region_ask_seconds",
      help: "How long resolutions wait for an agent of a region.",
    };
    this.#askSeconds = new Histogram({ ...askSeconds, buckets: LATENCY_BUCKETS, registers });
    const corrections = { name: "patina_corrections_total", help: "Routes that their regions denied." };
    this.#corrections = new Counter({ ...corrections, registers });
    const refusals = {
      name: "patina_publications_refused_total",
      help: "Refused requests of publishing regions, by error code.",
    };
    this.#refusals = new Counter({ ...refusals, labelNames: ["reason"], registers });
    const read = (name: string, help: string, value: () => number): void => {
      new Gauge({
        name,
        help,
        registers,
        collect() {
          this.set(value());
        },
      });
    };
    read("patina_map_apps", "Apps in the router's map.", apps);
    read("patina_map_quarantined_rows", "Quarantined rows of the global tier, which placements ignore.", quarantined);
    read("patina_watchers", "Placement watches that are open.", watchers);
  }

  /** Regions by the age of their data. */
  watchRegions(count: () => Readonly<Record<"fresh" | "stale" | "expired", number>>): void {
    const help = "Regions that publish, by the age of the last heartbeat.";
    const registers = [this.#registry];
    new Gauge({
      name: "patina_regions",
      help,
      labelNames: ["grade"],
      registers,
      collect() {
        for (const [grade, regions] of Object.entries(count())) this.set({ grade }, regions);
      },
    });
  }

  onResolved(result: string, corrections: number): void {
    const counter = this.#resolutions.get(result) ?? this.#resolutionsByResult.labels(result);
    this.#resolutions.set(result, counter);
    counter.inc();
    if (corrections > 0) this.#corrections.inc(corrections);
  }

  onAsk(outcome: string, seconds: number): void {
    this.#askSeconds.observe(seconds);
    this.#asks.inc({ outcome });
  }

  onRefused(code: string): void {
    this.#refusals.inc({ reason: code });
  }
}
