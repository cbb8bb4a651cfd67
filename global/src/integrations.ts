/** The routes of a router for other tools, for history and for the web page. Each part loads its code when it is first needed. */
import { addHistoryRoutes, historyOperations, type Operations } from "@patina/api";
import { addDiscovery, type Daemon, discoveryOperations, lazy, notConfigured, overviewOf } from "@patina/daemon";
import type { Rib } from "@patina/router";
import { systemNow } from "@patina/system";
import type { Hono } from "hono";
import type { Borders } from "./index/borders.js";
import type { GlobalConfig } from "./config.js";
import type { PageParts } from "./page/page-data.js";
import type { Resolver } from "./placement/resolver.js";
import { catalogStream } from "./regions/catalog-stream.js";
import { fleetHistory } from "./regions/history.js";
import { RegionAgents } from "./regions/region-agents.js";
import type { Reloads } from "./index/reloads.js";

export const integrationOperations: Operations = {
  ...discoveryOperations,
  ...historyOperations,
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
};

interface Parts {
  readonly daemon: Daemon;
  readonly config: GlobalConfig;
  readonly rib: Rib;
  readonly reloads: Reloads;
  readonly borders: Borders;
  readonly resolver: Resolver;
}

/** Returns the service for Prometheus and Consul's clients, if one is configured. */
export async function addIntegrations(
  routes: Hono,
  { daemon, config, rib, reloads, borders, resolver }: Parts,
): ReturnType<typeof addDiscovery> {
  const distance = (region: string): number => resolver.health.rttMs(region) ?? Number.MAX_VALUE;
  const regions = (): string[] =>
    [...new Set([...rib.regions.keys(), ...borders.regions])].sort((a, b) => distance(a) - distance(b));
  const agents = new RegionAgents(rib.regions);
  addHistoryRoutes(routes, fleetHistory(agents, regions), () => systemNow().wallMs);
  addPageRoutes(routes, config.ui.enabled, { rib, regions, agents, own: overviewOf(daemon) });
  return addDiscovery(routes, {
    daemon,
    config,
    rules: resolver.config.endpointRules,
    keepMs: resolver.config.silentKeepMs,
    regions,
    mayHave: (region, app) =>
      !reloads.isLoaded || !rib.regions.has(region) || rib.fib.lookup(app).some((route) => route.region === region),
    open: (region, attempt, signal) => catalogStream(() => rib.regions.get(region), attempt, signal),
  });
}

function addPageRoutes(routes: Hono, isOn: boolean, parts: PageParts): void {
  const page = lazy(async () => {
    if (!isOn) throw notConfigured("the web page", "ui.enabled");
    const [{ PageData }, { pageFiles }] = await Promise.all([
      import("./page/page-data.js"),
      import("./page/page-files.js"),
    ]);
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
}
