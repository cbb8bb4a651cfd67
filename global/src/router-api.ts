/**
 * Assembles a router's HTTP and WebSocket routes, for `global-tier.ts` to serve. The route modules take the in-memory
 * index under the name `rib`, and the authentication of publishers under the name `borders`.
 */
import { serve } from "@patina/api";
import { API } from "@patina/contract";
import { LINK_PATH, linkSocket, streamWatch, type Watches, watchSocket } from "@patina/view-io";
import { Hono } from "hono";
import { featureContext } from "./feature-context.js";
import { addAuditRoutes } from "./index/audit-routes.js";
import { addIndexRoutes, publicationCheck } from "./index/index-routes.js";
import { addRevokedHostsRoute } from "./index/revoked-hosts-route.js";
import { addMapRoutes } from "./index/map-routes.js";
import { addQueryRoutes } from "./query/query-routes.js";
import { addRetireRoute } from "./index/retire-route.js";
import { addRouterRoutes } from "./placement/router-routes.js";
import { IndexRows } from "./index/index-rows.js";
import type { RouterDriver } from "./placement/router-driver.js";
import { type Components, isSwitchedOff, type Lookups } from "./router-components.js";

export function buildApi(components: Components, { routerDriver, watches }: Lookups) {
  const { daemon, memoryIndex, publisherAuth, files, reloads, metrics } = components;
  const shared = { daemon, rib: memoryIndex, borders: publisherAuth };
  const routes = new Hono();
  addIndexRoutes(routes, { ...shared, metrics });
  addAuditRoutes(routes, { index: new IndexRows(daemon.database), rib: memoryIndex, reloads });
  addRevokedHostsRoute(routes, daemon);
  addRetireRoute(routes, shared);
  const lookupFastPath = addRouterRoutes(routes, { ...shared, routerDriver, reloads });
  addMapRoutes(routes, { rib: memoryIndex, reloads, files }, daemon.events);
  addQueryRoutes(routes, { rib: memoryIndex, router: routerDriver.router, isOff: () => isSwitchedOff(files, "query") });
  serve(routes, API.watchApp, async (c) => streamWatch(c, watches, c.req.param("app")));
  return {
    context: featureContext({ ...shared, routes, files, reloads, routerDriver }),
    serveOptions: {
      sockets: webSocketRoutes(watches, routerDriver),
      direct: lookupFastPath,
      checkSigned: publicationCheck({ borders: publisherAuth, metrics }),
    },
  };
}

function webSocketRoutes(watches: Watches, { router }: RouterDriver) {
  return new Map([
    ["/v1/watch", watchSocket(watches)],
    [LINK_PATH, linkSocket(router.feed)],
  ]);
}
