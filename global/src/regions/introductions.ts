/**
 * Sends the URLs of the running routers to regions that may not know them. Normally a region contacts the routers, but
 * there are two cases in which it cannot:
 *
 * - The region was down while all routers were replaced, or has lost their URLs along with its disks. The routers
 *   notice that its heartbeat is overdue (`introduceRouters`).
 * - The region ran standalone, and its fleet has just got its first routers (`introduceToExistingRegions`).
 */
import { PatinaClient } from "@patina/api";
import { isUpFor, messageOf, Rng } from "@patina/base";
import { API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { defaultRouterConfig, gradeOf, type RegionState } from "@patina/placement";
import type { MemoryIndex } from "@patina/router";
import { everySeconds, newSeed, systemNow } from "@patina/system";

const EVERY_MS = 5000;
const TIMEOUT_MS = 2000;
/** How many workers of a standalone region one round calls. The other workers learn the URLs from their peers. */
const WORKERS_CALLED_MAX = 16;

/**
 * Sends the routers' URLs, in rounds, to one agent of each region whose heartbeat is overdue. The agent passes the URLs
 * on to its peers. Returns a function that schedules the next round. Call that function whenever `regions` changes.
 */
export function introduceRouters(daemon: Daemon, regions: () => Iterable<RegionState>): () => void {
  const rng = new Rng(newSeed());
  let timer: NodeJS.Timeout | undefined;
  // The earliest time of the next round, or Infinity once the daemon has stopped.
  let notBeforeMs = systemNow().monotonicMs + EVERY_MS;
  // Sets the timer for the moment when the oldest heartbeat reaches the age `freshMs`, and so becomes overdue. In a
  // healthy fleet, a new heartbeat always arrives first and resets the timer, so no round ever runs.
  const schedule = (): void => {
    clearTimeout(timer);
    const now = systemNow();
    const { freshMs } = defaultRouterConfig;
    const untilFirstOverdueMs = Math.min(
      ...[...regions()].map((state) => freshMs - gradeOf(state, now, defaultRouterConfig).ageMs),
    );
    const afterMs = Math.max(untilFirstOverdueMs, notBeforeMs - now.monotonicMs);
    // The delay is infinite if there are no regions, or if the daemon has stopped.
    if (afterMs < Infinity) timer = setTimeout(round, afterMs + 1);
  };
  const round = (): void => {
    for (const state of regions()) {
      // Skip a region with a fresh heartbeat. Otherwise, pick the URL of one of its agents at random.
      const api = isFresh(state) ? undefined : rng.pick(state.apis);
      if (api !== undefined) introduceTo(daemon, state.region, api, "debug");
    }
    notBeforeMs = systemNow().monotonicMs + EVERY_MS;
    schedule();
  };
  daemon.onStop(() => {
    // `schedule` now clears the timer, and never sets a new timer.
    notBeforeMs = Infinity;
    schedule();
  });
  return schedule;
}

/**
 * Sends the routers' URLs to the workers in the setting `borders.existing_regions`, which is passed as
 * `workersByRegion`, while their region sends no heartbeats. The index has no URLs for a region that ran standalone
 * until now, and only those of the lost hosts for a region that was restored on new ones.
 */
export function introduceToExistingRegions(
  daemon: Daemon,
  workersByRegion: Readonly<Record<string, readonly string[]>>,
  permissions: { mayPublish(region: string): boolean },
  index: Pick<MemoryIndex, "regions">,
): void {
  const regions = Object.entries(workersByRegion);
  if (regions.length === 0) return;
  for (const [region] of regions.filter(([name]) => !permissions.mayPublish(name)))
    daemon.log.warn({ region }, "borders.existing_regions names a region whose CA is not in borders.authorities");
  const rng = new Rng(newSeed());
  const round = (): void => {
    for (const [region, apis] of regions) {
      const state = index.regions.get(region);
      if (isFresh(state) || !permissions.mayPublish(region)) continue;
      // The silence of a region in the index is already reported as a finding.
      const level = state === undefined ? "warn" : "debug";
      for (const api of rng.shuffle(apis).slice(0, WORKERS_CALLED_MAX)) introduceTo(daemon, region, api, level);
    }
  };
  round();
  daemon.onStop(everySeconds(EVERY_MS / 1000, round));
}

function isFresh(state: RegionState | undefined): boolean {
  return gradeOf(state, systemNow(), defaultRouterConfig).grade === "fresh";
}

function introduceTo(daemon: Daemon, region: string, api: string, failureLogLevel: "debug" | "warn"): void {
  const running = daemon.members().filter(({ state }) => isUpFor("work", state));
  const body = { global: [daemon.apiUrl, ...running.map(({ meta }) => meta.api)] };
  new PatinaClient(api, { timeoutMs: TIMEOUT_MS, cluster: region })
    .call(API.introduceRouters, { body })
    .catch((thrown: unknown) =>
      daemon.log[failureLogLevel]({ api, reason: messageOf(thrown) }, "cannot introduce the routers to a worker"),
    );
}
