/** The web page: routers serve it, and each region reports its own health to them. Manual: ops/guide/operate/monitoring.md#the-web-page. */
import { serve } from "@patina/api";
import { API } from "@patina/contract";
import type { Feature } from "@patina/daemon";
import { factsOfRegion } from "@patina/health";
import { z } from "zod";
import type { GlobalContext, RegionalContext } from "../context.js";
import { lazy, notConfigured } from "../on-demand.js";
import { appsQuestionOf } from "./apps-question.js";
import { watchConditions } from "./conditions-metrics.js";
import { heartbeatOf } from "./heartbeats.js";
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
  start({ daemon, routes, rib, regions, agents, index }, config) {
    const parts = { rib, regions, agents, index, own: overviewOf(daemon) };
    // `patina status` reads the fleet's health here too, so only the page's files and the store's listings need `ui.enabled`.
    const data = lazy(async () => new (await import("./page-data.js")).PageData(parts));
    const page = lazy(async () => {
      if (!config.ui.enabled) throw notConfigured("the web page", "ui.enabled");
      return { data: await data(), serve: (await import("./page-files.js")).pageFiles() };
    });
    const factsOf = (region: string) => {
      const failure = agents.isLost(region) ? "this router counts it as lost" : null;
      return factsOfRegion({ region, ...heartbeatOf(rib, region), failure, report: null });
    };
    watchConditions(daemon, "global", () => ({ regions: regions().map(factsOf) }));
    serve(routes, API.getRoot, (c) => c.redirect("/ui/"));
    serve(routes, API.getPageFile, async (c) => (await page()).serve(c));
    serve(routes, API.getFleetOverview, async () => await (await data()).fleet());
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
      async (c) => await (await page()).data.restorePoints(c.req.param("region")),
    );
    serve(
      routes,
      API.previewRegionRestore,
      async (c) => await (await page()).data.preview(c.req.param("region"), c.req.param("id")),
    );
  },
};

export const regionalPage: Feature<RegionalContext> = {
  sections: {},
  start({ daemon, routes, knownHurt }) {
    const { name: region } = daemon.store.cluster;
    const { reporter, restorePoints } = overviewOf(daemon);
    watchConditions(daemon, region, () => ({ hurt: knownHurt?.() }));
    serve(routes, API.getClusterReport, async (c) =>
      (await reporter()).report(c.req.query("workers") === "true", c.req.query("named")),
    );
    serve(routes, API.listRestorePoints, async () => await (await restorePoints()).list(region));
    serve(routes, API.previewRestore, async (c) => await (await restorePoints()).preview(region, c.req.param("id")));
  },
};
