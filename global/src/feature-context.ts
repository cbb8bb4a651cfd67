/** Offers the router's map and its ways to the regions to the features. */
import type { Daemon } from "@patina/daemon";
import { catalogOnDemand, type GlobalContext } from "@patina/features";
import type { Rib } from "@patina/placement";
import type { Hono } from "hono";
import type { Borders } from "./index/borders.js";
import type { Reloads } from "./index/reloads.js";
import type { RibFiles } from "./index/rib-files.js";
import type { Resolving } from "./placement/resolving.js";
import { regionRequests } from "./regions/region-requests.js";

interface Parts {
  readonly daemon: Daemon;
  readonly routes: Hono;
  readonly rib: Rib;
  readonly files: RibFiles;
  readonly reloads: Reloads;
  readonly borders: Borders;
  readonly resolving: Resolving;
}

export function featureContext({ daemon, routes, rib, files, reloads, borders, resolving }: Parts): GlobalContext {
  const { config, router } = resolving;
  const distance = (region: string): number => router.links.find(region)?.rttMs ?? Number.MAX_VALUE;
  const regions = (): string[] =>
    [...new Set([...rib.regions.keys(), ...borders.regions])].sort((a, b) => distance(a) - distance(b));
  return {
    daemon,
    routes,
    rib,
    regions,
    endpointRules: config.endpointRules,
    agents: regionRequests(router.links),
    index: reloads,
    view: router.view,
    isSwitchedOff: (name) => files.switches.features.some((off) => off === name),
    onSwitched: (listener) => files.onSwitched(async () => listener()),
    followCatalog: catalogOnDemand(daemon, {
      rules: config.endpointRules,
      keepMs: config.silentKeepMs,
      regions,
      mayHave: (region, app) =>
        !reloads.isLoaded || !rib.regions.has(region) || rib.fib.lookup(app).some((route) => route.region === region),
      onRegion: (listener) => router.links.onRegion(listener),
    }),
  };
}
