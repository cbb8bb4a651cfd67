/**
 * Assembles the HTTP and WebSocket routes of a router, a server that indexes which regions run each app. Regions
 * publish their apps through these routes, clients look apps up, and operators inspect and repair the index.
 */
import { serve } from "@patina/api";
import { API } from "@patina/contract";
import { addLocalAppsRoutes } from "@patina/daemon";
import { LINK_PATH, linkSocket, streamWatch, type Watches, watchSocket } from "@patina/view-io";
import { Hono } from "hono";
import { featureContext } from "./feature-context.ts";
import { addAuditRoutes } from "./index/audit-routes.ts";
import { addIndexRoutes, publicationCheck } from "./index/index-routes.ts";
import { addRevokedHostsRoute } from "./index/revoked-hosts-route.ts";
import { addMapRoutes } from "./index/map-routes.ts";
import { addQueryRoutes } from "./query/query-routes.ts";
import { addRetireRoute } from "./index/retire-route.ts";
import { addRouterRoutes } from "./placement/router-routes.ts";
import { IndexRows } from "./index/index-rows.ts";
import type { RouterDriver } from "./placement/router-driver.ts";
import { type Components, isSwitchedOff, type Lookups } from "./router-components.ts";

/** Returns the arguments for `daemon.serve`: a context that contains the HTTP routes, and the server's options. */
export function buildApi(components: Components, { routerDriver, watches }: Lookups) {
  const { daemon, memoryIndex, publisherAuth, files, indexLoader, metrics, fleetRule } = components;
  const shared = { daemon, memoryIndex, publisherAuth };
  const routes = new Hono();
  addIndexRoutes(routes, { ...shared, metrics, fleetRule });
  addAuditRoutes(routes, { index: new IndexRows(daemon.database), memoryIndex, indexLoader });
  addRevokedHostsRoute(routes, daemon);
  addLocalAppsRoutes(routes, daemon, () => fleetRule.isInheritable);
  addRetireRoute(routes, shared);
  // Add the lookup routes. `routerDriver` fetches an app's instances from its regions, and caches the instances.
  const lookupFastPath = addRouterRoutes(routes, { ...shared, routerDriver, indexLoader });
  addMapRoutes(routes, { memoryIndex, indexLoader, files }, daemon.events);
  addQueryRoutes(routes, { memoryIndex, router: routerDriver.router, isOff: () => isSwitchedOff(files, "query") });
  serve(routes, API.watchApp, async (c) => streamWatch(c, watches, c.req.param("app")));
  return {
    // Optional features, such as DNS, reach the router's routes and components through this context.
    context: featureContext({ ...shared, routes, files, indexLoader, routerDriver }),
    serveOptions: {
      sockets: webSocketRoutes(watches, routerDriver),
      direct: lookupFastPath, // Answers repeated lookups before they reach Hono.
      // The server calls this check to verify the signature of a region that publishes its apps.
      checkSigned: publicationCheck({ publisherAuth, metrics }),
    },
  };
}

function webSocketRoutes(watches: Watches, { router }: RouterDriver) {
  return new Map([
    ["/v1/watch", watchSocket(watches)], // Clients subscribe to apps here.
    [LINK_PATH, linkSocket(router.feed)], // Regional agents subscribe to other regions' apps here.
  ]);
}
