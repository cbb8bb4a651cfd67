/**
 * Registers the routes with which clients ask a router, the global index server, where apps run. They can list all
 * apps and regions. For one app, they can get its endpoints (addresses for a proxy), its placement (its instances by
 * region), or an explanation for troubleshooting.
 */
import { type DirectRoute, serve } from "@patina/api";
import { API } from "@patina/contract";
import { addEndpointsRoute } from "@patina/view-io";
import type { Placement } from "@patina/placement";
import type { Hono } from "hono";
import { explainApp } from "./explain.ts";
import { addPlacementRoute } from "./placement-route.ts";
import { addRegionListRoute, type RegionListParts } from "./region-list-route.ts";
import type { IndexLoader } from "../index/index-loader.ts";
import { addAppList } from "../index/app-list.ts";

export interface RouterParts extends RegionListParts {
  /** Knows whether the router has finished loading its index into memory. */
  readonly indexLoader: Pick<IndexLoader, "assertLoaded">;
}

/** Adds the routes, and returns the fast path that serves common lookups without the HTTP framework. */
export function addRouterRoutes(routes: Hono, parts: RouterParts): DirectRoute {
  const { daemon, routerDriver, indexLoader } = parts;
  serve(routes, API.explain, async (c) => explainApp(parts, c.req.param("app")));
  addRegionListRoute(routes, parts);

  // This middleware runs before the handler of `addAppList`, so that a half-loaded index is never listed.
  serve(routes, API.listIndexedApps, async (c, next) => {
    indexLoader.assertLoaded();
    return next().then(() => c.res);
  });
  const { fib: regionsByApp } = parts.memoryIndex;
  addAppList(routes, regionsByApp);

  const { view: cachedApps } = routerDriver.router;
  const countInMetrics = (result: Placement["result"]): void => routerDriver.recordLookupResult(result);
  const tryServeEndpoints = addEndpointsRoute(routes, {
    view: cachedApps,
    rules: routerDriver.config.endpointRules,
    seed: daemon.nodeId, // Keeps routers from all choosing the same instances as the nearest.
    onAnswered: countInMetrics,
  });
  const tryServePlacement = addPlacementRoute(routes, routerDriver, daemon.metrics.onAnswered);
  return (url, request) => tryServeEndpoints(url, request) ?? tryServePlacement(url, request);
}
