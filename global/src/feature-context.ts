/** Offers the router's map and its ways to the regions to the features. */
import type { Daemon } from "@patina/daemon";
import { catalogOnDemand, type GlobalContext } from "@patina/features";
import type { Rib } from "@patina/router";
import type { Hono } from "hono";
import type { Borders } from "./index/borders.js";
import type { Reloads } from "./index/reloads.js";
import type { RibFiles } from "./index/rib-files.js";
import type { Resolver } from "./placement/resolver.js";
import { catalogStream } from "./regions/catalog-stream.js";
import { RegionAgents } from "./regions/region-agents.js";

interface Parts {
  readonly daemon: Daemon;
  readonly routes: Hono;
  readonly rib: Rib;
  readonly files: RibFiles;
  readonly reloads: Reloads;
  readonly borders: Borders;
  readonly resolver: Resolver;
}

export function featureContext({ daemon, routes, rib, files, reloads, borders, resolver }: Parts): GlobalContext {
  const distance = (region: string): number => resolver.health.rttMs(region) ?? Number.MAX_VALUE;
  const regions = (): string[] =>
    [...new Set([...rib.regions.keys(), ...borders.regions])].sort((a, b) => distance(a) - distance(b));
  return {
    daemon,
    routes,
    rib,
    regions,
    endpointRules: resolver.config.endpointRules,
    agents: new RegionAgents(rib.regions),
    resolve: (app, options) => resolver.resolve(app, options),
    isSwitchedOff: (name) => files.switches.features.some((off) => off === name),
    followCatalog: catalogOnDemand(daemon, {
      rules: resolver.config.endpointRules,
      keepMs: resolver.config.silentKeepMs,
      regions,
      mayHave: (region, app) =>
        !reloads.isLoaded || !rib.regions.has(region) || rib.fib.lookup(app).some((route) => route.region === region),
      open: (region, attempt, signal) => catalogStream(() => rib.regions.get(region), attempt, signal),
    }),
  };
}
