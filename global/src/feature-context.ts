/**
 * Builds the context through which optional features, such as DNS, the Consul API and the dashboard, use a router (the
 * server that indexes which regions run each app). Features depend only on this context, and not on the router's own
 * classes.
 */
import type { Daemon } from "@patina/daemon";
import { catalogOnDemand, type GlobalContext } from "@patina/features";
import type { MemoryIndex } from "@patina/router";
import type { Hono } from "hono";
import type { PublisherAuth } from "./index/publisher-auth.ts";
import type { IndexLoader } from "./index/index-loader.ts";
import type { RouterStateFiles } from "./index/memory-index-files.ts";
import { watchRegionlessClients } from "./placement/regionless-clients.ts";
import type { RouterDriver } from "./placement/router-driver.ts";
import { regionRequests } from "./regions/region-requests.ts";

interface Parts {
  readonly daemon: Daemon;
  readonly routes: Hono;
  /** The index in memory: each app's regions (`fib`), and each region's last heartbeat (`regions`). */
  readonly memoryIndex: MemoryIndex;
  /** Holds the switches with which an operator turns features off. */
  readonly files: RouterStateFiles;
  readonly indexLoader: IndexLoader;
  readonly publisherAuth: PublisherAuth;
  /** Has the connections to the regions (`router.links`), and the cache of their apps' instances (`router.view`). */
  readonly routerDriver: RouterDriver;
}

export function featureContext({
  daemon,
  routes,
  memoryIndex,
  files,
  indexLoader,
  publisherAuth,
  routerDriver,
}: Parts): GlobalContext {
  const { config, router } = routerDriver;
  const distance = (region: string): number => router.links.find(region)?.rttMs ?? Number.MAX_VALUE;
  // All regions that have published or may publish, with the shortest round trip first.
  const regions = (): string[] =>
    [...new Set([...memoryIndex.regions.keys(), ...publisherAuth.regions])].sort((a, b) => distance(a) - distance(b));
  return {
    daemon,
    routes,
    memoryIndex,
    regions,
    endpointRules: config.endpointRules,
    agents: regionRequests(router.links),
    index: indexLoader,
    view: router.view,
    onCallerUnknown: watchRegionlessClients(daemon),
    isSwitchedOff: (name) => files.switches.features.some((off) => off === name),
    onSwitched: (listener) => files.onSwitched(async () => listener()),
    followCatalog: catalogOnDemand(daemon, {
      rules: config.endpointRules,
      keepMs: config.silentKeepMs,
      regions,
      // The index can rule a region out only once it is loaded and knows that region.
      mayHave: (region, app) =>
        !indexLoader.isLoaded ||
        !memoryIndex.regions.has(region) ||
        memoryIndex.fib.lookup(app).some((route) => route.region === region),
      onRegion: (listener) => router.links.onRegion(listener),
    }),
  };
}
