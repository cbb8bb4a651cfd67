/**
 * Registers the HTTP routes that a regional agent serves in addition to those of every agent. Their paths and schemas
 * are declared in the `API` table of `@patina/contract`.
 */
import { type DirectRoute, type ExtraHandlers, serve } from "@patina/api";
import { API } from "@patina/contract";
import { addLocalAppsRoutes } from "@patina/daemon";
import { addEndpointsRoute, LINK_PATH, linkSocket, watchSocket } from "@patina/view-io";
import { Hono } from "hono";
import { appCount, appList } from "./machines/app-list.ts";
import type { PublisherDriver } from "./publisher/publisher-driver.ts";
import { addMoveRoutes } from "./moves/moves.ts";
import { addWorkerRoutes } from "./workers/routes.ts";
import { addInstancesRoute, addPlacementRoute, type LookupParts } from "./lookup-routes.ts";
import { explainApp } from "./publisher/explain.ts";
import { addPublisherRoutes } from "./publisher/publisher-routes.ts";
import { addCatalogRoute, addWatchRoute, newRegionStreams } from "./stream-routes.ts";
import { addWorkerReportRoute } from "./workers/worker-report.ts";
import { isListedWithoutContact, workerState } from "./workers/state-responses.ts";

export interface RegionalParts extends LookupParts {
  /** The publisher, which tells the routers which apps this region has. */
  readonly publisher: PublisherDriver;
}

/** Returns the `routes`, and the `handlers` that bypass the HTTP framework: a fast path for lookups, and WebSockets. */
export function regionalRoutes(parts: RegionalParts): { readonly routes: Hono; readonly handlers: ExtraHandlers } {
  const regionStreams = newRegionStreams(parts);
  const app = new Hono();
  addListAndExplainRoutes(app, parts);
  addPublisherRoutes(app, parts);
  addWorkerReportRoute(app, parts);
  const fastPath = addLookupRoutes(app, parts);
  addWatchRoute(app, parts, regionStreams);
  addInstancesRoute(app, parts);
  addCatalogRoute(app, regionStreams);
  addWorkerRoutes(app, parts);
  addLocalAppsRoutes(app, parts.daemon);
  addMoveRoutes(app, parts.daemon);
  return { routes: app, handlers: { direct: fastPath, sockets: webSocketsByPath(parts) } };
}

function addListAndExplainRoutes(app: Hono, parts: RegionalParts): void {
  const { daemon, workers, appReader } = parts;
  serve(app, API.listRegionApps, async (c) =>
    c.req.query("count") === "true" ? appCount(daemon, appReader) : appList(daemon, appReader),
  );
  const isUnheard = (worker: string): boolean =>
    isListedWithoutContact(workerState(parts, worker), parts.workerView.source.borrowed);
  serve(app, API.explainInRegion, (c) =>
    explainApp({ ...parts, availability: workers.availability, isUnheard }, c.req.param("app")),
  );
}

/** Adds the routes for an app's placement (its regions) and its endpoints. Returns one fast path for both routes. */
function addLookupRoutes(app: Hono, parts: RegionalParts): DirectRoute {
  const { daemon, endpointRules: rules } = parts;
  const { view } = parts.workerView;
  const ownRegion = daemon.database.cluster.name;
  const fastPlacement = addPlacementRoute(app, parts);
  const fastEndpoints = addEndpointsRoute(app, { view, rules, ownRegion, seed: daemon.nodeId });
  return (url, request) => fastEndpoints(url, request) ?? fastPlacement(url, request);
}

function webSocketsByPath({ workerView }: RegionalParts) {
  return new Map([
    ["/v1/watch", watchSocket(workerView.watches)], // Clients watch apps in all regions.
    [LINK_PATH, linkSocket(workerView.feed)], // Routers receive this region's changes.
  ]);
}
