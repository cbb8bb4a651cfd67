/**
 * Two routes with which clients look up an app at a regional agent: its placement, and its machines in this region.
 * A client that has just written can pass the write's token as `?wait=`, so that the response includes that write.
 */
import { type DirectRoute, problemResponse, serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API, INSTANCES_PAGE } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import { PLACEMENT_STATUS } from "@patina/view-io";
import type { Context, Hono } from "hono";
import type { AppReader } from "./machines/app-reader.js";
import { machinesOf } from "./machines/machines.js";
import { staleMsOf } from "./machines/staleness.js";
import { directPlacement } from "./placement/direct-placement.js";
import { PlacementFinder } from "./placement/placement.js";
import { parseToken, type WriteWaiter } from "./placement/read-your-writes.js";
import type { WorkerView } from "./placement/worker-view.js";
import type { Routers } from "./routers/routers.js";
import type { WorkerParts } from "./workers/worker-parts.js";

const WAIT_DEFAULT_MS = 1000;

export interface LookupParts {
  readonly daemon: Daemon;
  /** Tracks the state of all workers in the region. */
  readonly workers: WorkerParts;
  readonly appReader: AppReader;
  /** The caches and feeds with which this agent resolves apps. */
  readonly worker: WorkerView;
  readonly endpointRules: EndpointRules;
  readonly routers: Routers;
}

/** Serves an app's placement: the regions in which it runs, with their machines. Returns the route's fast path. */
export function addPlacementRoute(
  server: Hono,
  { daemon, worker: resolver, endpointRules, routers }: LookupParts,
): DirectRoute {
  const { cluster } = daemon.database;
  const { view, waiting: writeWaiter, parts: localApps, source: otherRegions } = resolver;
  const onFailure = (): void => routers.noteFailure();
  const finder = new PlacementFinder({
    region: cluster.name,
    parts: localApps,
    staleMs: () => staleMsOf(daemon),
    view,
    source: otherRegions,
    isWholeFleet: () => routers.isWholeFleet, // True in a fleet that has only this region, and no routers.
    rules: endpointRules,
    onFailure,
  });
  serve(server, API.getPlacement, async (c) => {
    const { waited: hasWaited = false } = await awaitRequestedWrite(c, writeWaiter);
    const query = new URL(c.req.url).searchParams;
    // The finder may forward the query to a router, which need not wait for the same write again.
    if (hasWaited) query.delete("wait");
    const isEverywhere = query.get("everywhere") === "true" || query.has("regions");
    const placement = await finder.find({ app: c.req.param("app"), isEverywhere, query });
    c.status(PLACEMENT_STATUS[placement.result]);
    return hasWaited ? { ...placement, hasWaited: true } : placement;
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
export function addInstancesRoute(server: Hono, { daemon, appReader, workers, worker: resolver }: LookupParts): void {
  const { waiting: writeWaiter, parts: localApps } = resolver;
  const { name: region, generation } = daemon.database.cluster;
  serve(server, API.listInstances, async (c) => {
    const name = c.req.param("app");
    const limit = limitOf(c);
    const waitOutcome = await awaitRequestedWrite(c, writeWaiter);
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
        ...waitOutcome,
      });
    }
    const options = { limit, after: c.req.query("after") };
    const { leftOut, next = null, ...found } = machinesOf(daemon.database, workers.availability, name, options);
    const paging = leftOut === 0 ? {} : { left_out: leftOut, next };
    // The response may be as outdated as these machines' rows, or as this agent's replica as a whole.
    const ageMs = Math.max(localApps.ageMsOf(found.machines), staleMsOf(daemon));
    return { region, generation, ...appSummary, age_ms: ageMs, ...waitOutcome, ...paging, ...found };
  });
}

export function limitOf(c: Context): number {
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
