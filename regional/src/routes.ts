/**
 * Registers the HTTP routes that a regional agent serves in addition to those of every agent: app lookups and watches,
 * the publisher's routes (`/v1/border`), workers and moves. It also returns the handlers that bypass the HTTP
 * framework, which are the fast paths for common lookups (`direct`) and the WebSocket endpoints. The routes' paths and
 * schemas are declared in the `API` table of `@patina/contract`.
 */
import { bodyOf, type DirectRoute, type ExtraHandlers, leaseOf, serve } from "@patina/api";
import { AppError, appNameProblem } from "@patina/base";
import { API, NDJSON } from "@patina/contract";
import { addEndpointsRoute, LINK_PATH, linkSocket, streamWatch, watchSocket } from "@patina/view-io";
import { type Context, Hono } from "hono";
import { stream } from "hono/streaming";
import { appCount, appList } from "./machines/app-list.js";
import type { BorderDriver } from "./border/border-driver.js";
import { addMoveRoutes } from "./moves/moves.js";
import { addWorkerRoutes } from "./workers/routes.js";
import { addInstancesRoute, addPlacementRoute, limitOf, type LookupParts } from "./lookup-routes.js";
import { explainApp } from "./border/explain.js";
import { AppStreams } from "./machines/app-streams.js";
import { addWorkerReportRoute } from "./workers/worker-report.js";

export interface RegionalParts extends LookupParts {
  /** The publisher, which tells the routers which apps this region has. */
  readonly border: BorderDriver;
}

export function regionalRoutes(parts: RegionalParts): { readonly routes: Hono; readonly handlers: ExtraHandlers } {
  const { daemon, workers, appReader, endpointRules: rules } = parts;
  const { cluster } = daemon.database;
  // `view` caches the apps that clients look up. The other three push changes: `feed` to routers, `watchFeed` to
  // clients that watch an app in this region, and `fleetWatches` to clients that watch it in all regions.
  const { view, feed, watchFeed, watches: fleetWatches } = parts.worker;
  const regionStreams = new AppStreams({ feed, watchFeed, cluster, rules, hasSynced: () => daemon.hasSynced });
  const app = new Hono();

  serve(app, API.listRegionApps, async (c) =>
    c.req.query("count") === "true" ? appCount(daemon, appReader) : appList(daemon, appReader),
  );
  serve(app, API.explainInRegion, (c) =>
    explainApp({ ...parts, availability: workers.availability }, c.req.param("app")),
  );
  addPublisherRoutes(app, parts);
  addWorkerReportRoute(app, parts);
  const fastPlacement = addPlacementRoute(app, parts);
  const fastEndpoints = addEndpointsRoute(app, { view, rules, ownRegion: cluster.name, seed: daemon.nodeId });
  const direct: DirectRoute = (url, request) => fastEndpoints(url, request) ?? fastPlacement(url, request);
  serve(app, API.watchApp, async (c) => {
    if (c.req.query("everywhere") === "true") return streamWatch(c, fleetWatches, c.req.param("app"));
    return watchInRegion(c, regionStreams, c.req.param("app"));
  });
  addInstancesRoute(app, parts);
  serve(app, API.followCatalog, (c) => streamLines(c, (gone) => regionStreams.catalog(gone, quotaKeyOf(c))));
  addWorkerRoutes(app, parts);
  addMoveRoutes(app, daemon);
  const sockets = new Map([
    ["/v1/watch", watchSocket(fleetWatches)],
    [LINK_PATH, linkSocket(feed)],
  ]);
  return { routes: app, handlers: { direct, sockets } };
}

function addPublisherRoutes(app: Hono, { daemon, border, routers }: RegionalParts): void {
  const { name: region, generation } = daemon.database.cluster;
  serve(app, API.getBorder, () => ({ region, generation, ...border.counts }));
  // "Doubts" are index rows that a router believes to be wrong. `taken` says whether this agent will repair them.
  serve(app, API.reportDoubts, async (c) => {
    return { taken: border.onWrongRows((await bodyOf(c, API.reportDoubts)).rows) };
  });
  serve(app, API.introduceRouters, async (c) => {
    routers.onIntroduced((await bodyOf(c, API.introduceRouters)).global);
    return { global: routers.inOrder(region) };
  });
  // If too many apps vanish at once, the publisher withdraws them from the routers only after an operator confirms it.
  serve(app, API.confirmWithdrawals, async (c) => {
    const confirmed = border.confirmWithdrawals();
    await daemon.events.done(leaseOf(c), { action: "withdraw", subject: `apps of ${region}` }, `${confirmed} apps`);
    return { confirmed };
  });
}

function watchInRegion(c: Context, streams: AppStreams, appName: string): Response {
  const problem = appNameProblem(appName);
  if (problem !== undefined) throw new AppError("bad-request", `no app has this name: ${problem}`);
  return streamLines(c, (gone) => streams.watch(appName, limitOf(c), gone, quotaKeyOf(c)));
}

/** Identifies the client, for the limit on its open streams. */
function quotaKeyOf(c: Context): string {
  return leaseOf(c).share;
}

/** Streams lines of JSON. The signal that `open` receives fires when the client disconnects. */
function streamLines(c: Context, open: (gone: AbortSignal) => AsyncIterable<string>): Response {
  const gone = new AbortController();
  const lines = open(gone.signal);
  c.header("content-type", NDJSON);
  return stream(c, async (out) => {
    out.onAbort(() => gone.abort());
    for await (const line of lines) await out.write(line);
  });
}
