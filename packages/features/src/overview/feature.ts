/**
 * The overview feature, which provides the fleet's health to `patina status`, the dashboard and the metrics. Each
 * worker serves a report about its own region, and routers combine those reports into a view of the whole fleet. In a
 * standalone fleet, which has one region and no routers, workers serve the fleet-wide routes too. Manual:
 * ops/guide/operate/monitoring.md.
 */
import { serve } from "@patina/api";
import { API } from "@patina/contract";
import type { Feature } from "@patina/daemon";
import { factsOfRegion } from "@patina/health";
import type { GlobalContext, RegionalContext, StandaloneRegion } from "../context.ts";
import { assertStandalone, uiSections } from "../dashboard-access.ts";
import { lazy } from "../on-demand.ts";
import type { FleetOverview } from "../overview-documents.ts";
import { backgroundLocalAppFindings, type ExtraFacts, registerConditionsGauge } from "./conditions-metrics.ts";
import { backgroundDownAppCounter, registerDownAppsGauge } from "./down-apps-metrics.ts";
import { addFleetRoutes } from "./fleet-routes.ts";
import type { FleetSource } from "./fleet-source.ts";
import { type Overview, overviewOf } from "./overview.ts";
import { routerSource } from "./router-source.ts";

export type { FleetOverview, RegionOverview, WorkerState } from "../overview-documents.ts";

export const globalOverview: Feature<GlobalContext, typeof uiSections> = {
  sections: uiSections,
  start(context, config) {
    const { daemon, routes, view, endpointRules } = context;
    // A router's overview has two inputs: its reports on the cluster of routers, and what it learns from the regions.
    const ownClusterReports = overviewOf(daemon);
    const regionSource = routerSource(context, ownClusterReports);
    const loadFleetData = lazy(async () => {
      const { OverviewData } = await import("./overview-data.ts");
      return new OverviewData({ ...regionSource, own: ownClusterReports, view, endpointRules });
    });
    const overview = async (): Promise<FleetOverview> => (await loadFleetData()).fleet();
    addRouterMetrics(context, regionSource, overview);
    addFleetRoutes(routes, { data: loadFleetData, isPageOn: config.ui.enabled });
    serve(routes, API.getFleetOverview, overview);
  },
};

/** Registers two gauges: the health warnings ("conditions") that this router sees, and the number of down apps. */
function addRouterMetrics(
  { daemon, regions, agents }: GlobalContext,
  regionSource: FleetSource,
  overview: () => Promise<FleetOverview>,
): void {
  // Describes a region from what the router already knows. No report is fetched, so `report` is null.
  const factsOf = (region: string) => {
    const failure = agents.isLost(region) ? "this router counts it as lost" : null;
    return factsOfRegion({ region, ...regionSource.knownStateOf(region), failure, report: null });
  };
  const ofLocalApps = backgroundLocalAppFindings(() => regionSource.localApps.isAnyDeclared, overview);
  registerConditionsGauge(daemon, "global", () => ({ regions: regions().map(factsOf), ofLocalApps: ofLocalApps() }));
  // A scrape must not wait for the regions, so it gets the previous count and triggers the next one.
  registerDownAppsGauge(daemon, backgroundDownAppCounter(regionSource));
}

export const regionalOverview: Feature<RegionalContext, typeof uiSections> = {
  sections: uiSections,
  start(context, config) {
    const { daemon, routes, knownUnhealthyApps, standalone } = context;
    const { name: region } = daemon.database.cluster;
    const ownClusterReports = overviewOf(daemon, context);
    const ofLocalApps = standalone && serveStandaloneFleet(context, standalone, ownClusterReports, config.ui.enabled);
    // Register the gauge of health warnings. `hurt` lists the region's unhealthy apps, if this worker has counted them.
    registerConditionsGauge(daemon, region, () => ({ hurt: knownUnhealthyApps?.(), ofLocalApps: ofLocalApps?.() }));
    serve(routes, API.getClusterReport, async (c) => {
      const reporter = await ownClusterReports.reporter();
      return reporter.report(c.req.query("workers") === "true", c.req.query("named"));
    });
    serve(routes, API.listRestorePoints, async () => {
      const backups = await ownClusterReports.restorePoints();
      return await backups.list(region);
    });
    serve(routes, API.previewRestore, async (c) => {
      const backups = await ownClusterReports.restorePoints();
      return await backups.preview(region, c.req.param("id"));
    });
  },
};

/**
 * Adds the gauge of down apps and the fleet-wide routes to a worker of a standalone fleet. Routers may join the fleet
 * at any time, so each scrape and each request checks again that the fleet is standalone. Returns the source of
 * the findings about local apps, which only the coordinator exports.
 */
function serveStandaloneFleet(
  context: RegionalContext,
  standalone: StandaloneRegion,
  ownClusterReports: Overview,
  isPageOn: boolean,
): () => ExtraFacts["ofLocalApps"] {
  const { daemon, routes, view, endpointRules, knownUnhealthyApps } = context;
  // No other region can serve an app, so every app that is unhealthy in this region is down.
  registerDownAppsGauge(daemon, () => {
    const unhealthy = standalone.isStandalone() ? knownUnhealthyApps?.() : undefined;
    return unhealthy && Object.values(unhealthy.byCause).flat().length;
  });
  const loadOnFirstUse = lazy(async () => {
    const { standaloneSource } = await import("./standalone-source.ts");
    const source = standaloneSource(daemon, standalone);
    const { OverviewData } = await import("./overview-data.ts");
    return { appMap: source.map, data: new OverviewData({ ...source, own: ownClusterReports, view, endpointRules }) };
  });
  const currentData = async () => {
    const { appMap, data } = await loadOnFirstUse();
    await appMap.refresh();
    return data;
  };
  addFleetRoutes(routes, { isPageOn, assertAnswers: () => assertStandalone(context), data: currentData });
  return backgroundLocalAppFindings(
    () => standalone.isStandalone() && (knownUnhealthyApps?.()?.localApps?.patterns.length ?? 0) > 0,
    async () => (await currentData()).fleet(),
  );
}
