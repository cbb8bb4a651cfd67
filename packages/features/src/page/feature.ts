/** The web page: routers serve it, and each region reports its own health to them. Manual: ops/guide/operate/monitoring.md#the-web-page. */
import { serve } from "@patina/api";
import { API } from "@patina/contract";
import type { Feature } from "@patina/daemon";
import { z } from "zod";
import type { AgentContext, GlobalContext } from "../context.js";
import { lazy, notConfigured } from "../on-demand.js";
import { overviewOf } from "./overview.js";

export type { FleetOverview, RegionOverview, WorkerState } from "./documents.js";

const sections = {
  ui: z
    .strictObject({ enabled: z.boolean().default(false).describe("Serves the page at `/ui/`.") })
    .prefault({})
    .describe("The web page."),
};

export const globalPage: Feature<GlobalContext, typeof sections> = {
  sections,
  start({ daemon, routes, rib, regions, agents }, config) {
    const parts = { rib, regions, agents, own: overviewOf(daemon) };
    const page = lazy(async () => {
      if (!config.ui.enabled) throw notConfigured("the web page", "ui.enabled");
      const [{ PageData }, { pageFiles }] = await Promise.all([import("./page-data.js"), import("./page-files.js")]);
      return { data: new PageData(parts), serve: pageFiles() };
    });
    serve(routes, API.getRoot, (c) => c.redirect("/ui/"));
    serve(routes, API.getPageFile, async (c) => (await page()).serve(c));
    serve(routes, API.getFleetOverview, async () => await (await page()).data.fleet());
    serve(routes, API.getRegionOverview, async (c) => await (await page()).data.region(c.req.param("region")));
    serve(
      routes,
      API.listRegionRestorePoints,
      async (c) => await (await page()).data.restorePoints(c.req.param("region")),
    );
    serve(
      routes,
      API.previewRegionRestore,
      async (c) => await (await page()).data.preview(c.req.param("region"), c.req.param("id")),
    );
  },
};

export const regionalPage: Feature<AgentContext> = {
  sections: {},
  start({ daemon, routes }) {
    const { name: region } = daemon.store.cluster;
    const { reporter, restorePoints } = overviewOf(daemon);
    serve(routes, API.getClusterReport, async (c) => (await reporter()).report(c.req.query("workers") === "true"));
    serve(routes, API.listRestorePoints, async () => await (await restorePoints()).list(region));
    serve(routes, API.previewRestore, async (c) => await (await restorePoints()).preview(region, c.req.param("id")));
  },
};
