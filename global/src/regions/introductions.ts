/**
 * Sends the URLs of the running routers to regions whose heartbeats are overdue. Normally regions contact the routers,
 * but a region cannot do so if it was down while all routers were replaced, or has lost their addresses along with its
 * disks. The same applies to a standalone region when its fleet gets its first routers.
 */
import { PatinaClient } from "@patina/api";
import { isUpFor, messageOf, Rng } from "@patina/base";
import { API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { defaultRouterConfig, gradeOf, type RegionState, type Rib } from "@patina/placement";
import { everySeconds, newSeed, systemNow } from "@patina/system";

const EVERY_MS = 5000;
const TIMEOUT_MS = 2000;
/** How many workers of a standalone region one round calls. The others learn from their peers. */
const WORKERS_CALLED_MAX = 16;

/**
 * In each round, sends the routers' URLs to one agent of each overdue region. That agent's peers learn them from it.
 * Call the returned function whenever `regions` has changed, to reschedule the next round.
 */
export function introduceRouters(daemon: Daemon, regions: () => Iterable<RegionState>): () => void {
  const rng = new Rng(newSeed());
  let timer: NodeJS.Timeout | undefined;
  // The earliest time of the next round.
  let notBeforeMs = systemNow().monotonicMs + EVERY_MS;
  // Sets the timer for when the first heartbeat would become overdue, which is at the age of `freshMs`. Each new
  // heartbeat postpones that moment, so the timer never fires in a healthy fleet.
  const schedule = (): void => {
    clearTimeout(timer);
    const now = systemNow();
    const { freshMs } = defaultRouterConfig;
    const untilFirstOverdueMs = Math.min(
      ...[...regions()].map((state) => freshMs - gradeOf(state, now, defaultRouterConfig).ageMs),
    );
    const afterMs = Math.max(untilFirstOverdueMs, notBeforeMs - now.monotonicMs);
    if (afterMs < Infinity) timer = setTimeout(round, afterMs + 1);
  };
  const round = (): void => {
    for (const state of regions()) {
      // Skip a region with a fresh heartbeat. Otherwise, pick the URL of one of its agents at random.
      const api = gradeOf(state, systemNow(), defaultRouterConfig).grade === "fresh" ? undefined : rng.pick(state.apis);
      if (api !== undefined) introduceTo(daemon, api, "debug");
    }
    notBeforeMs = systemNow().monotonicMs + EVERY_MS;
    schedule();
  };
  daemon.onStop(() => {
    // Postponing the next round for ever cancels the timer, and keeps later calls from setting it again.
    notBeforeMs = Infinity;
    schedule();
  });
  return schedule;
}

/**
 * Introduces the routers to regions that ran standalone, until each appears in the index. Such a region has never sent
 * a heartbeat, so the operator lists its workers' URLs in the setting `borders.existing_regions`.
 */
export function introduceToExistingRegions(
  daemon: Daemon,
  workersByRegion: Readonly<Record<string, readonly string[]>>,
  permissions: { mayPublish(region: string): boolean },
  index: Pick<Rib, "regions">,
): void {
  const regions = Object.entries(workersByRegion);
  if (regions.length === 0) return;
  for (const [region] of regions.filter(([name]) => !permissions.mayPublish(name)))
    daemon.log.warn({ region }, "borders.existing_regions names a region whose CA is not in borders.authorities");
  const rng = new Rng(newSeed());
  const round = (): void => {
    for (const [region, apis] of regions) {
      if (index.regions.has(region) || !permissions.mayPublish(region)) continue;
      for (const api of rng.shuffle(apis).slice(0, WORKERS_CALLED_MAX)) introduceTo(daemon, api, "warn");
    }
  };
  round();
  daemon.onStop(everySeconds(EVERY_MS / 1000, round));
}

function introduceTo(daemon: Daemon, api: string, failureLogLevel: "debug" | "warn"): void {
  const running = daemon.members().filter(({ state }) => isUpFor("work", state));
  const body = { global: [daemon.apiUrl, ...running.map(({ meta }) => meta.api)] };
  new PatinaClient(api, { timeoutMs: TIMEOUT_MS })
    .call(API.introduceRouters, { body })
    .catch((thrown: unknown) =>
      daemon.log[failureLogLevel]({ api, reason: messageOf(thrown) }, "cannot introduce the routers to a worker"),
    );
}
