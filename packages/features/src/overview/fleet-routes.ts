/**
 * Adds the API routes that describe the whole fleet: its regions, apps, workers and restore points. The dashboard and
 * `patina status` read them. Routers serve these routes, and so do the workers of a standalone fleet, which has one
 * region and no routers.
 */
import { serve } from "@patina/api";
import { API } from "@patina/contract";
import type { Hono } from "hono";
import { assertDashboardEnabled } from "../dashboard-access.ts";
import { appsQuestionOf } from "./apps-question.ts";
import type { OverviewData } from "./overview-data.ts";

export interface FleetRoutesParts {
  /** Returns the object that builds the routes' responses. */
  readonly data: () => Promise<OverviewData>;
  /**
   * Whether the dashboard is enabled (`ui.enabled`). If not, the two routes about restores are off. The other routes
   * stay on, because `patina status` needs them.
   */
  readonly isPageOn: boolean;
  /** Throws if this agent cannot answer for the fleet, because it is a worker in a fleet that has routers. */
  readonly assertAnswers?: () => void;
}

export function addFleetRoutes(routes: Hono, parts: FleetRoutesParts): void {
  const data = async (): Promise<OverviewData> => {
    parts.assertAnswers?.();
    return parts.data();
  };
  const ifDashboardOn = async <T>(load: () => Promise<T>): Promise<T> => {
    // `data` checks this too, but the caller should get this error before the error about a disabled dashboard.
    parts.assertAnswers?.();
    assertDashboardEnabled(parts.isPageOn);
    return load();
  };
  serve(routes, API.getOverview, async () => await (await data()).fleet());
  serve(routes, API.listAppHealth, async (c) => await (await data()).apps.page(appsQuestionOf(c.req.query())));
  serve(routes, API.findWorkers, async (c) => await (await data()).findWorkers(c.req.query("contains") ?? ""));
  serve(routes, API.getRegionOverview, async (c) => await (await data()).region(c.req.param("region")));
  serve(
    routes,
    API.getWorkerOverview,
    async (c) => await (await data()).worker(c.req.param("region"), c.req.param("name")),
  );
  serve(
    routes,
    API.listRegionRestorePoints,
    async (c) => await (await ifDashboardOn(data)).backups.restorePoints(c.req.param("region")),
  );
  serve(
    routes,
    API.previewRegionRestore,
    async (c) => await (await ifDashboardOn(data)).backups.preview(c.req.param("region"), c.req.param("id")),
  );
}
