/**
 * The routes of the router:
 *
 *   GET /v1/apps                   all apps, in pages            GET /v1/apps/:app/placement   where an app runs now
 *   GET /v1/apps/:app/endpoints    where to connect, from memory
 *   GET /v1/regions                every region, with the age of its data
 *   GET /v1/explain/:app           what every tier knows about an app
 */
import type { DirectRoute } from "@patina/api";
import { AppError } from "@patina/base";
import { addEndpointsRoute } from "@patina/resolver";
import { gradeOf, type Placement } from "@patina/router";
import { systemNow } from "@patina/system";
import type { Hono } from "hono";
import { explainApp, type ExplainParts } from "./explain.js";
import { addPlacementRoute } from "./placement-route.js";
import type { Reloads } from "../index/reloads.js";
import { addAppList } from "../index/app-list.js";

export interface RouterParts extends ExplainParts {
  readonly reloads: Pick<Reloads, "isLoaded">;
}

/** Returns the direct route. */
export function addRouterRoutes(app: Hono, parts: RouterParts): DirectRoute {
  const { rib, resolving, reloads } = parts;
  app.get("/v1/explain/:app", async (c) => c.json(await explainApp(parts, c.req.param("app"))));
  app.get("/v1/regions", (c) => {
    const now = systemNow();
    const regions = [...rib.regions.values()].map((region) => ({
      ...region,
      ...gradeOf(region, now, resolving.config),
      ...resolving.healthOf(region.region),
    }));
    return c.json({ regions: regions.sort((a, b) => (a.region < b.region ? -1 : 1)) });
  });
  app.get("/v1/apps", async (_, next) => {
    if (reloads.isLoaded) return next();
    throw new AppError("not-ready", "this router is still loading its map", {
      hint: "Retry in a moment, or ask another router.",
    });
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
