/**
 * Defines the Prometheus metrics for app lookups. `RouterMetrics` covers a router's results, its requests to regions,
 * and its map of apps. The functions at the end cover any agent's subscriptions, and the health of a region's machines.
 */
import { Counter, Gauge, Histogram, type Registry } from "@prometheus-io/client";
import { LATENCY_BUCKETS } from "./load-metrics.ts";
import { Tally } from "./tally.ts";

export interface RouterSources {
  readonly apps: () => number;
  readonly quarantined: () => number;
}

export class RouterMetrics {
  readonly #resolutions: Tally;
  readonly #registry: Registry;
  readonly #asks: Tally;
  readonly #askSeconds: Histogram;
  readonly #corrections: Counter;
  readonly #refusals: Counter<"reason">;

  constructor(registry: Registry, { apps, quarantined }: RouterSources) {
    this.#registry = registry;
    const registers = [registry];
    const resolutionsHelp = "Requests for placements, by result: found, absent or unknown.";
    this.#resolutions = new Tally(registry, "patina_resolutions_total", resolutionsHelp, "result");
    this.#asks = new Tally(
      registry,
      "patina_region_asks_total",
      "Requests to agents of regions, by outcome.",
      "outcome",
    );
    const askSeconds = {
      name: "patina_region_ask_seconds",
      help: "How long resolutions wait for an agent of a region.",
    };
    this.#askSeconds = new Histogram({ ...askSeconds, buckets: LATENCY_BUCKETS, registers });
    const corrections = {
      name: "patina_corrections_total",
      help: "Apps that the index listed for a region that did not have them.",
    };
    this.#corrections = new Counter({ ...corrections, registers });
    const refusals = {
      name: "patina_publications_refused_total",
      help: "Refused requests of publishing regions, by reason, which is an error code.",
    };
    this.#refusals = new Counter({ ...refusals, labelNames: ["reason"], registers });
    addGauge(registry, "patina_map_apps", "Apps in the router's map.", apps);
    addGauge(
      registry,
      "patina_map_quarantined_rows",
      "Quarantined rows of the global tier, which placements ignore.",
      quarantined,
    );
  }

  addRegionsGauge(count: () => Readonly<Record<"fresh" | "stale" | "expired", number>>): void {
    const help = "Regions that publish, by grade of the last heartbeat: fresh, stale or expired.";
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

  addSearchesGauge(appsByRegion: () => ReadonlyMap<string, number>): void {
    new Gauge({
      name: "patina_searched_apps",
      help: "Subscribed apps that the router searches a region for, because the index may lack that region's apps.",
      labelNames: ["region"],
      registers: [this.#registry],
      collect() {
        this.reset();
        for (const [region, apps] of appsByRegion()) this.set({ region }, apps);
      },
    });
  }

  onResolved(result: string): void {
    this.#resolutions.add(result);
  }

  onCorrection(): void {
    this.#corrections.inc();
  }

  onAsk(outcome: string, seconds: number): void {
    this.#askSeconds.observe(seconds);
    this.#asks.add(outcome);
  }

  onRefused(code: string): void {
    this.#refusals.inc({ reason: code });
  }
}

export interface ViewSources {
  readonly followed: () => number;
  readonly watchers: () => number;
}

/** Adds the metrics for an agent's subscriptions. Call the returned function whenever an app's state arrives. */
export function addViewMetrics(registry: Registry, { followed, watchers }: ViewSources): () => void {
  addGauge(
    registry,
    "patina_followed_apps",
    "Apps and unknown names that this agent subscribes to and caches.",
    followed,
  );
  addGauge(registry, "patina_watchers", "Placement watches that are open.", watchers);
  const help = "States of apps that have arrived from regions or routers.";
  const updates = new Counter({ name: "patina_followed_updates_total", help, registers: [registry] });
  return () => updates.inc();
}

export interface MachineSources {
  /** The number of machines by health. Undefined unless this agent counts them for its region. */
  readonly machines: () => Readonly<Record<string, number>> | undefined;
  readonly failingApps: () => number;
  readonly mostlyFailingApps: () => number;
}

/** No label names an app, so the number of series does not grow with a region. */
export function addMachineGauges(
  registry: Registry,
  { machines, failingApps, mostlyFailingApps }: MachineSources,
): void {
  new Gauge({
    name: "patina_machines",
    help: "The region's machines that are meant to serve, by health: passing, failing or silent. One agent of each region counts them.",
    labelNames: ["health"],
    registers: [registry],
    collect() {
      this.reset();
      for (const [health, count] of Object.entries(machines() ?? {})) this.set({ health }, count);
    },
  });
  const help =
    "Apps with failing machines and no healthy machine in the region. One agent counts them, and the others report 0.";
  addGauge(registry, "patina_failing_apps", help, failingApps);
  addGauge(
    registry,
    "patina_mostly_failing_apps",
    "Apps that are failing on half or more of their machines in the region. One agent counts them, and the others report 0.",
    mostlyFailingApps,
  );
}

function addGauge(registry: Registry, name: string, help: string, value: () => number): void {
  new Gauge({
    name,
    help,
    registers: [registry],
    collect() {
      this.set(value());
    },
  });
}
