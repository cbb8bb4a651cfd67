/**
 * Serves the web dashboard's static files at `/ui/`. The dashboard shows the whole fleet, so it normally runs on the
 * routers, the global agents that index all regions (`globalPage`). A "standalone" fleet has one region and no routers,
 * so its workers serve the dashboard instead (`regionalPage`). Manual: ops/guide/operate/monitoring.md#the-dashboard.
 */
import { serve } from "@patina/api";
import { API } from "@patina/contract";
import type { Feature } from "@patina/daemon";
import type { Hono } from "hono";
import type { GlobalContext, RegionalContext } from "../context.ts";
import { assertDashboardEnabled, assertStandalone, uiSections } from "../dashboard-access.ts";
import { lazy } from "../on-demand.ts";

export const globalPage: Feature<GlobalContext, typeof uiSections> = {
  sections: uiSections,
  start({ routes }, { ui }) {
    addPageRoutes(routes, () => assertDashboardEnabled(ui.enabled));
  },
};

export const regionalPage: Feature<RegionalContext, typeof uiSections> = {
  sections: uiSections,
  start(context, { ui }) {
    // This tests for a worker: every worker has the field `standalone`, even in a fleet with routers. Whether the fleet
    // really is standalone is checked for each request, by `assertStandalone`.
    if (context.standalone === undefined) return;
    addPageRoutes(context.routes, () => {
      assertStandalone(context);
      assertDashboardEnabled(ui.enabled);
    });
  },
};

function addPageRoutes(routes: Hono, assertServed: () => void): void {
  const files = lazy(async () => (await import("./page-files.ts")).pageFiles());
  serve(routes, API.getRoot, (c) => c.redirect("/ui/"));
  serve(routes, API.getPageFile, async (c) => {
    assertServed();
    return (await files())(c);
  });
}
