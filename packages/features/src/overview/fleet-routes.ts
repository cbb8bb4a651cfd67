/**
 * Adds the API routes that describe the whole fleet: its regions, apps, workers and restore points. The dashboard and
 * `patina status` read them. Routers serve these routes, and so do the workers of a standalone fleet, which has one
 * region and no routers.
 */
import { serve } from "@patina/api";
import { API } from "@patina/contract";
import type { Hono } from "hono";
import { assertDashboardEnabled } from "../dashboard-access.js";
import { appsQuestionOf } from "./apps-question.js";
import type { OverviewData } from "./overview-data.js";

export interface FleetRoutesParts {
  readonly data: () => Promise<OverviewData>;
  /**
   * Whether the dashboard is enabled (`ui.enabled`). Only the two routes about restores require this, because
   * `patina status` uses the others.
   */
  readonly isPageOn: boolean;
  /** Throws if this agent is a worker whose fleet is not standalone, and so cannot answer for the fleet. */
  readonly assertAnswers?: () => void;
}

export function addFleetRoutes(routes: Hono, parts: FleetRoutesParts): void {
  const data = async (): Promise<OverviewData> => {
    parts.assertAnswers?.();
    return parts.data();
  };
  const ifDashboardOn = async <T>(load: () => Promise<T>): Promise<T> => {
    parts.assertAnswers?.(); // Checked here too, so that its error takes priority over the dashboard's.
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
