/**
 * Serves the files of the dashboard at routers, and at the workers of a standalone fleet. The feature `overview` serves its data.
 * Manual: ops/guide/operate/monitoring.md#the-dashboard.
 */
import { serve } from "@patina/api";
import { API } from "@patina/contract";
import type { Feature } from "@patina/daemon";
import type { Hono } from "hono";
import type { GlobalContext, RegionalContext } from "../context.js";
import { assertDashboardEnabled, assertStandalone, uiSections } from "../dashboard-access.js";
import { lazy } from "../on-demand.js";

export const globalPage: Feature<GlobalContext, typeof uiSections> = {
  sections: uiSections,
  start({ routes }, { ui }) {
    addPageRoutes(routes, () => assertDashboardEnabled(ui.enabled));
  },
};

export const regionalPage: Feature<RegionalContext, typeof uiSections> = {
  sections: uiSections,
  start(context, { ui }) {
    if (context.standalone === undefined) return;
    addPageRoutes(context.routes, () => {
      assertStandalone(context);
      assertDashboardEnabled(ui.enabled);
    });
  },
};

function addPageRoutes(routes: Hono, assertServed: () => void): void {
  const files = lazy(async () => (await import("./page-files.js")).pageFiles());
  serve(routes, API.getRoot, (c) => c.redirect("/ui/"));
  serve(routes, API.getPageFile, async (c) => {
    assertServed();
    return (await files())(c);
  });
}
