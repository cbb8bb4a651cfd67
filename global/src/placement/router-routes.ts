/**
 * Registers a router's lookup routes: an app's endpoints, placement and explanation, and the lists of apps and regions.
 * They read the router's in-memory index, in which `rib.regions` has each region's last heartbeat, and `rib.fib` maps
 * apps to their regions.
 *
 * The list of regions also helps workers during a network partition. Normally one agent, the publisher, sends a
 * region's heartbeats, so two competing publishers reveal a divided region. A worker also gets the "roll call": the
 * agents of its region that have recently contacted this router.
 */
import { type DirectRoute, leaseOf, serve } from "@patina/api";
import { isUpFor } from "@patina/base";
import { API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { RollCall } from "@patina/endpoints";
import { addEndpointsRoute } from "@patina/view-io";
import { gradeOf, type Placement, Publishers } from "@patina/placement";
import { systemNow } from "@patina/system";
import type { Hono } from "hono";
import { explainApp, type ExplainParts } from "./explain.js";
import { addPlacementRoute } from "./placement-route.js";
import type { Reloads } from "../index/reloads.js";
import { addAppList } from "../index/app-list.js";

export interface RouterParts extends ExplainParts {
  readonly reloads: Pick<Reloads, "assertLoaded">;
  /** The regions whose CAs this router trusts. */
  readonly borders: { readonly regions: readonly string[] };
}

/** Adds the routes, and returns the fast path that serves common lookups without the HTTP framework. */
export function addRouterRoutes(app: Hono, parts: RouterParts): DirectRoute {
  const { rib, routerDriver, reloads } = parts;
  serve(app, API.explain, async (c) => explainApp(parts, c.req.param("app")));
  const publishers = new Publishers();
  const rollCall = new RollCall(systemNow().monotonicMs);
  // Record the sender of each heartbeat, in order to detect competing publishers.
  rib.followRegions((region) => {
    const senderUrl = rib.regions.get(region)?.apis[0];
    publishers.note(region, senderUrl, systemNow().monotonicMs, reachesMostRouters(parts.daemon));
  });
  serve(app, API.listRegions, (c) => {
    const { isGuest, cluster, node } = leaseOf(c).caller;
    const now = systemNow();
    const regions = [...rib.regions.values()].map((region) => ({
      ...region,
      ...gradeOf(region, now, routerDriver.config),
      ...routerDriver.healthOf(region.region),
      ...publishers.of(region.region),
      trusted: parts.borders.regions.includes(region.region),
    }));
    // A "guest" is an agent of another cluster. Answering its roll call also records that it is running.
    const isWorker = isGuest === true && cluster !== undefined && node !== undefined;
    const roll = isWorker ? rollCall.answer(cluster, node, now.monotonicMs) : undefined;
    return { regions: regions.sort((a, b) => (a.region < b.region ? -1 : 1)), roll };
  });
  // This handler runs before that of `addAppList`, so that a half-loaded map is never listed.
  serve(app, API.listIndexedApps, async (c, next) => {
    reloads.assertLoaded();
    return next().then(() => c.res);
  });
  addAppList(app, rib.fib);
  const { router, config } = routerDriver;
  const onAnswered = (result: Placement["result"]): void => routerDriver.count(result);
  const endpoints = addEndpointsRoute(app, {
    view: router.view,
    rules: config.endpointRules,
    seed: parts.daemon.nodeId,
    onAnswered,
  });
  const placement = addPlacementRoute(app, routerDriver, parts.daemon.metrics.onAnswered);
  return (url, request) => endpoints(url, request) ?? placement(url, request);
}

/**
 * Whether this router can reach a majority of the routers. If not, it may be missing a competing publisher's
 * heartbeats.
 */
function reachesMostRouters(daemon: Pick<Daemon, "members" | "nodeId" | "database">): boolean {
  const alive = new Set(daemon.members().flatMap(({ nodeId, state }) => (isUpFor("work", state) ? nodeId : [])));
  const voters = daemon.database.members.voters();
  return voters.filter((node) => node === daemon.nodeId || alive.has(node)).length * 2 > voters.length;
}
