/**
 * Provides the overview feature with a worker's knowledge of a standalone fleet, which has one region and no routers.
 * The worker plays the router's part: it lists apps from its own tables, and sends to its own API the requests that a
 * router would send to the region.
 */
import { PatinaClient } from "@patina/api";
import { AppError } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import type { StandaloneRegion } from "../context.ts";
import { FleetLocalApps } from "./fleet-local-apps.ts";
import type { FleetSource } from "./fleet-source.ts";
import { RegionMap } from "./region-map.ts";

const TIMEOUT_MS = 2000;

export function standaloneSource(
  daemon: Daemon,
  ownRegion: StandaloneRegion,
): FleetSource & { readonly map: RegionMap } {
  const { name: region, generation } = daemon.database.cluster;
  const map = new RegionMap(region, ownRegion);
  const self = new PatinaClient(daemon.apiUrl, { timeoutMs: TIMEOUT_MS });
  return {
    map,
    localApps: new FleetLocalApps(daemon),
    regions: () => [region],
    indexedRegions: () => [region],
    agents: { isLost: () => false, ask: async (_, request) => request(self) },
    index: {
      get isLoaded() {
        return map.isComplete;
      },
      assertLoaded() {
        if (map.isComplete) return;
        throw new AppError(
          "not-ready",
          `this worker is not in sync with the other workers of ${region}, so it cannot list all apps`,
          {
            hint: "Ask another worker. `patina status` shows which workers are down or unreachable.",
          },
        );
      },
    },
    // A router grades a region by the age of its last heartbeat. Without routers, there is no heartbeat to be late.
    knownStateOf: () => ({
      generation,
      location: ownRegion.location ?? null,
      grade: "fresh",
      heardAgeMs: null,
      standalone: true,
    }),
    // There are no routers, so their report is empty.
    routers: async () => ({
      by: "",
      workers: {},
      unwell: [],
      notices: [],
      checkpoints: null,
      beforeLocalApps: { count: 0, names: [] },
    }),
  };
}
