/** The web page: routers serve it, and each region reports its own health to them. Manual: ops/guide/page.md. */
import type { Feature } from "@patina/daemon";
import { z } from "zod";
import type { AgentContext, GlobalContext } from "../context.js";
import { lazy, notConfigured } from "../on-demand.js";
import { overviewOf } from "./overview.js";

export type { FleetOverview, RegionOverview, WorkerState } from "./documents.js";

const sections = {
  /** Serves the web page at /ui/. */
  ui: z.strictObject({ enabled: z.boolean().default(false) }).prefault({}),
};

export const globalPage: Feature<GlobalContext, typeof sections> = {
  sections,
  operations: {
    "GET /": { right: "public", summary: "Leads to the web page.", answers: { 302: "The page is at /ui/." } },
    "GET /ui/*": { right: "public", summary: "Serves the web page, whose files have no data.", gives: "text/html" },
    "GET /v1/overview": { right: "read", summary: "Sums up the health of every region, for the web page." },
    "GET /v1/regions/:region/overview": { right: "read", summary: "Shows the health of a region's workers." },
    "GET /v1/regions/:region/restore-points": {
      right: "read",
      summary: "Lists times to which a region can be restored.",
    },
    "GET /v1/regions/:region/restore-points/:id": {
      right: "read",
      summary: "Shows what a restore would fetch and undo.",
    },
  },
  start({ daemon, routes, rib, regions, agents }, config) {
    const parts = { rib, regions, agents, own: overviewOf(daemon) };
    const page = lazy(async () => {
      if (!config.ui.enabled) throw notConfigured("the web page", "ui.enabled");
      const [{ PageData }, { pageFiles }] = await Promise.all([import("./page-data.js"), import("./page-files.js")]);
      return { data: new PageData(parts), serve: pageFiles() };
    });
    routes.get("/", (c) => c.redirect("/ui/"));
    routes.get("/ui/*", async (c) => (await page()).serve(c));
    routes.get("/v1/overview", async (c) => c.json(await (await page()).data.fleet()));
    routes.get("/v1/regions/:region/overview", async (c) =>
      c.json(await (await page()).data.region(c.req.param("region"))),
    );
    routes.get("/v1/regions/:region/restore-points", async (c) =>
      c.json(await (await page()).data.restorePoints(c.req.param("region"))),
    );
    routes.get("/v1/regions/:region/restore-points/:id", async (c) =>
      c.json(await (await page()).data.preview(c.req.param("region"), c.req.param("id"))),
    );
  },
};

export const regionalPage: Feature<AgentContext> = {
  sections: {},
  operations: {
    "GET /v1/overview": {
      right: "read",
      summary: "Sums up the health of this region.",
      query: { workers: "true: lists every worker." },
    },
    "GET /v1/restore-points": { right: "read", summary: "Lists times to which this region can be restored." },
    "GET /v1/restore-points/:id": { right: "read", summary: "Shows what a restore of a checkpoint would fetch." },
  },
  start({ daemon, routes }) {
    const { name: region } = daemon.store.cluster;
    const { reporter, restorePoints } = overviewOf(daemon);
    routes.get("/v1/overview", async (c) => c.json((await reporter()).report(c.req.query("workers") === "true")));
    routes.get("/v1/restore-points", async (c) => c.json(await (await restorePoints()).list(region)));
    routes.get("/v1/restore-points/:id", async (c) =>
      c.json(await (await restorePoints()).preview(region, c.req.param("id"))),
    );
  },
};
