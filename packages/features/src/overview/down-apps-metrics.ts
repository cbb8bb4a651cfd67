/**
 * Exports the metric `patina_down_apps`, the number of apps that have no healthy machine in any region, or in
 * a region where they are local. The alert PatinaAppDown pages on it. Routers report the metric, or one worker if the
 * fleet has no routers.
 */
import type { Daemon } from "@patina/daemon";
import { Gauge } from "@prometheus-io/client";
import { lazy } from "../on-demand.ts";
import type { FleetSource } from "./fleet-source.ts";
import { CachedRequest } from "./latest.ts";
import { RECENT_MS } from "./region-lists.ts";

export const COUNT_EVERY_MS = 10_000;
/**
 * How long a count is reported. A count must last until the next scrape. Scrapes are at most five minutes apart,
 * because Prometheus drops a series after that time.
 */
export const REPORTED_FOR_MS = 300_000;

/** The metric has no sample while `count` returns undefined. */
export function registerDownAppsGauge(daemon: Daemon, count: () => number | undefined): void {
  new Gauge({
    name: "patina_down_apps",
    help: "Apps that should be running and have no healthy machine in any region, or in a region where they are local. A router reports what it counted after the previous scrape. In a standalone fleet, one worker reports it.",
    registers: [daemon.metrics.registry],
    collect() {
      const apps = count();
      if (apps === undefined) this.remove();
      else this.set(apps);
    },
  });
}

/**
 * Returns a router's `count` function for `registerDownAppsGauge`. Counting queries every region, and a scrape must not
 * wait for the regions. Each scrape therefore gets the previous count, and starts a new count in the background.
 */
export function backgroundDownAppCounter(source: FleetSource): () => number | undefined {
  const isUnreachable = async (region: string): Promise<boolean> => source.agents.isLost(region);
  const loadFleetApps = lazy(
    async () => new (await import("./fleet-apps.ts")).FleetApps({ ...source, isSilent: isUnreachable }),
  );
  // `CachedRequest` keeps this function's last result, and runs it at most once per `COUNT_EVERY_MS`.
  const latestCount = new CachedRequest(async () => {
    // This waits up to `RECENT_MS` for the result.
    const { down, uncounted } = await (await loadFleetApps()).countUnhealthy(RECENT_MS);
    // If some regions could not be counted, zero would wrongly claim that no app is down.
    return down.count === 0 && uncounted.length > 0 ? undefined : down.count;
  }, COUNT_EVERY_MS);
  return () => {
    // This starts a new count if one is due, without waiting for it.
    if (source.index.isLoaded) void latestCount.refreshIfDue(0);
    return latestCount.ageMs < REPORTED_FOR_MS ? latestCount.last?.value : undefined;
  };
}
