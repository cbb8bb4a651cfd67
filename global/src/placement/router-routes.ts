/** The routes of the router: apps, regions, placements and their explanations. */
import { type DirectRoute, serve } from "@patina/api";
import { API } from "@patina/contract";
import { addEndpointsRoute } from "@patina/view-io";
import { gradeOf, type Placement, Publishers } from "@patina/placement";
import { systemNow } from "@patina/system";
import type { Hono } from "hono";
import { explainApp, type ExplainParts } from "./explain.js";
import { addPlacementRoute } from "./placement-route.js";
import type { Reloads } from "../index/reloads.js";
import { addAppList } from "../index/app-list.js";

export interface RouterParts extends ExplainParts {
  readonly reloads: Pick<Reloads, "assertLoaded">;
  /** The regions whose authorities this router has. */
  readonly borders: { readonly regions: readonly string[] };
}

/** Returns the direct route. */
export function addRouterRoutes(app: Hono, parts: RouterParts): DirectRoute {
  const { rib, resolving, reloads } = parts;
  serve(app, API.explain, async (c) => explainApp(parts, c.req.param("app")));
  const publishers = new Publishers();
  rib.followRegions((region) => publishers.note(region, rib.regions.get(region)?.apis[0], systemNow().monotonicMs));
  serve(app, API.listRegions, () => {
    const now = systemNow();
    const regions = [...rib.regions.values()].map((region) => ({
      ...region,
      ...gradeOf(region, now, resolving.config),
      ...resolving.healthOf(region.region),
      ...publishers.of(region.region),
      trusted: parts.borders.regions.includes(region.region),
    }));
    return { regions: regions.sort((a, b) => (a.region < b.region ? -1 : 1)) };
  });
  serve(app, API.listIndexedApps, async (c, next) => {
    reloads.assertLoaded();
    return next().then(() => c.res);
  });
  addAppList(app, rib.fib);
  const { router, config } = resolving;
  const onAnswered = (result: Placement["result"]): void => resolving.count(result);
  const endpoints = addEndpointsRoute(app, {
    view: router.view,
    rules: config.endpointRules,
    seed: parts.daemon.nodeId,
    onAnswered,
  });
  const placement = addPlacementRoute(app, resolving);
  return (url, request) => endpoints(url, request) ?? placement(url, request);
}
