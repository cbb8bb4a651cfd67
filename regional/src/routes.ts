/**
 * Registers the HTTP routes that a regional agent serves in addition to those of every agent: app lookups and watches,
 * the publisher's routes (`/v1/border`), workers and moves. It also returns the handlers that bypass the HTTP
 * framework, which are the fast paths for common lookups (`direct`) and the WebSocket endpoints. The routes' paths and
 * schemas are declared in the `API` table of `@patina/contract`.
 */
import { bodyOf, type DirectRoute, type ExtraHandlers, leaseOf, problemResponse, serve } from "@patina/api";
import { AppError, appNameProblem } from "@patina/base";
import { API, INSTANCES_PAGE, NDJSON } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import { addEndpointsRoute, LINK_PATH, linkSocket, PLACEMENT_STATUS, streamWatch, watchSocket } from "@patina/view-io";
import { type Context, Hono } from "hono";
import { stream } from "hono/streaming";
import type { Routers } from "./routers/routers.js";
import { appCount, appList } from "./machines/app-list.js";
import type { BorderDriver } from "./border/border-driver.js";
import { addMoveRoutes } from "./moves/moves.js";
import { addWorkerRoutes } from "./workers/routes.js";
import { machinesOf } from "./machines/machines.js";
import { staleMsOf } from "./machines/staleness.js";
import type { AppReader } from "./machines/app-reader.js";
import { explainApp } from "./border/explain.js";
import { directPlacement } from "./placement/direct-placement.js";
import { PlacementFinder } from "./placement/placement.js";
import { parseToken, type WriteWaiter } from "./placement/read-your-writes.js";
import type { WorkerView } from "./placement/worker-view.js";
import { AppStreams } from "./machines/app-streams.js";
import type { WorkerParts } from "./workers/worker-parts.js";
import { addWorkerReportRoute } from "./workers/worker-report.js";

const WAIT_DEFAULT_MS = 1000;

export interface RegionalParts {
  readonly daemon: Daemon;
  /** The publisher, which tells the routers which apps this region has. */
  readonly border: BorderDriver;
  /** Tracks the state of all workers in the region. */
  readonly workers: WorkerParts;
  readonly appReader: AppReader;
  /** The caches and feeds with which this agent resolves apps. Its `parts` reads an app's state in this region. */
  readonly worker: WorkerView;
  readonly endpointRules: EndpointRules;
  readonly routers: Routers;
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

/** Serves an app's placement: the regions in which it runs, with their machines. Returns the route's fast path. */
function addPlacementRoute(app: Hono, { daemon, worker, endpointRules: rules, routers }: RegionalParts): DirectRoute {
  const { cluster } = daemon.database;
  const { view, waiting: writeWaiter, parts: localApps, source: otherRegions } = worker;
  const onFailure = (): void => routers.noteFailure();
  const finder = new PlacementFinder({
    region: cluster.name,
    parts: localApps,
    staleMs: () => staleMsOf(daemon),
    view,
    source: otherRegions,
    isWholeFleet: () => routers.isWholeFleet,
    rules,
    onFailure,
  });
  serve(app, API.getPlacement, async (c) => {
    const { waited: hasWrite = false } = await awaitRequestedWrite(c, writeWaiter);
    const query = new URL(c.req.url).searchParams;
    if (hasWrite) query.delete("wait"); // The router need not wait for it too.
    const isEverywhere = query.get("everywhere") === "true" || query.has("regions");
    const placement = await finder.find({ app: c.req.param("app"), isEverywhere, query });
    c.status(PLACEMENT_STATUS[placement.result]);
    return hasWrite ? { ...placement, hasWaited: true } : placement;
  });
  return directPlacement(finder, {
    // The fast path caches its responses, so it must be told when they become outdated.
    onChanged: (clearCached) => {
      localApps.onChanged(clearCached);
      const allApps = undefined;
      routers.onWholeFleetChanged(() => clearCached(allApps));
    },
  });
}

/** Serves one page of an app's machines in this region. */
function addInstancesRoute(app: Hono, { daemon, appReader, workers, worker }: RegionalParts): void {
  const { waiting: writeWaiter, parts: localApps } = worker;
  const { name: region, generation } = daemon.database.cluster;
  serve(app, API.listInstances, async (c) => {
    const name = c.req.param("app");
    const limit = limitOf(c);
    const waited = await awaitRequestedWrite(c, writeWaiter);
    const appSummary = appReader.app(name);
    if (appSummary === undefined && (!daemon.hasSynced || staleMsOf(daemon) > 0)) {
      // The app cannot be called absent, because other agents of the region may have rows that this one lacks.
      throw new AppError("not-ready", `this agent has not caught up with region ${region} yet`);
    }
    if (appSummary === undefined) {
      // The region has the final say on whether it has an app. `generation` rises with each restore from a backup, and
      // lets the router check that this response does not predate the last restore.
      return problemResponse(new AppError("app-absent", `app ${name} is not in region ${region}`), {
        region,
        generation,
        ...waited,
      });
    }
    const options = { limit, after: c.req.query("after") };
    const { leftOut, next = null, ...found } = machinesOf(daemon.database, workers.availability, name, options);
    const paging = leftOut === 0 ? {} : { left_out: leftOut, next };
    const ageMs = Math.max(localApps.ageMsOf(found.machines), staleMsOf(daemon));
    return { region, generation, ...appSummary, age_ms: ageMs, ...waited, ...paging, ...found };
  });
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

function limitOf(c: Context): number {
  const limit = Number(c.req.query("limit") ?? INSTANCES_PAGE.usual);
  if (Number.isSafeInteger(limit) && limit >= 1 && limit <= INSTANCES_PAGE.max) return limit;
  throw new AppError("bad-request", `limit=${c.req.query("limit")} is not a number from 1 to ${INSTANCES_PAGE.max}`);
}

/**
 * Waits for the write that `wait=` names, if any. `waited` is true once the write has arrived, and false if it belongs
 * to another region.
 */
async function awaitRequestedWrite(c: Context, waiting: WriteWaiter): Promise<{ waited?: boolean }> {
  const text = c.req.query("wait");
  if (text === undefined) return {};
  const withinMs = Number(c.req.query("wait_ms") ?? WAIT_DEFAULT_MS);
  if (!(withinMs >= 0)) throw new AppError("bad-request", `wait_ms=${c.req.query("wait_ms")} is not a number`);
  return { waited: await waiting.until(parseToken(text), withinMs) };
}
