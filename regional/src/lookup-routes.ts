/**
 * Two routes with which clients look up an app at a regional agent: its placement, and its machines in this region.
 * A client that has just written can pass the write's token as `?wait=`, so that the response includes that write.
 */
import { type DirectRoute, problemResponse, serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API, INSTANCES_PAGE } from "@patina/contract";
import { type Daemon, onLocalAppsChanged } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import { PLACEMENT_STATUS } from "@patina/view-io";
import type { Context, Hono } from "hono";
import type { AppReader } from "./machines/app-reader.ts";
import { machinesOf } from "./machines/machines.ts";
import { catchUpLagMs, staleMsOf } from "./machines/staleness.ts";
import { directPlacement } from "./placement/direct-placement.ts";
import { PlacementFinder } from "./placement/placement.ts";
import { parseToken, type WriteWaiter } from "./placement/read-your-writes.ts";
import type { WorkerView } from "./placement/worker-view.ts";
import type { Routers } from "./routers/routers.ts";
import type { WorkerTracking } from "./workers/worker-tracking.ts";

const WAIT_DEFAULT_MS = 1000;

export interface LookupParts {
  readonly daemon: Daemon;
  /** Tracks the state of all workers in the region. */
  readonly workers: WorkerTracking;
  readonly appReader: AppReader;
  /** The caches and feeds with which this agent resolves apps. */
  readonly workerView: WorkerView;
  readonly endpointRules: EndpointRules;
  readonly routers: Routers;
}

/**
 * Adds the route for an app's placement: the regions in which the app runs, with their machines. Returns a second
 * handler for the same route, a fast path that caches its responses.
 */
export function addPlacementRoute(
  server: Hono,
  { daemon, workerView, endpointRules, routers }: LookupParts,
): DirectRoute {
  const { cluster } = daemon.database;
  const { view, writeWaiter, appStates, source } = workerView;
  const onFailure = (): void => routers.noteFailure();
  const finder = new PlacementFinder({
    region: cluster.name,
    appStates,
    staleMs: () => Math.max(staleMsOf(daemon), catchUpLagMs(daemon)),
    view,
    source,
    isWholeFleet: () => source.isWholeFleet, // True in a fleet that has only this region, and no routers.
    rules: endpointRules,
    onFailure,
  });
  serve(server, API.getPlacement, async (c) => {
    const { waited: hasWaited = false } = await awaitRequestedWrite(c, writeWaiter);
    const query = new URL(c.req.url).searchParams;
    // The finder may forward the query to a router. If the write has already arrived here, the router need not wait.
    if (hasWaited) query.delete("wait");
    const isEverywhere = query.get("everywhere") === "true" || query.has("regions");
    const placement = await finder.find({ app: c.req.param("app"), isEverywhere, query });
    c.status(PLACEMENT_STATUS[placement.result]);
    return hasWaited ? { ...placement, hasWaited: true } : placement;
  });
  return directPlacement(finder, {
    // Clear an app's cached responses when the app changes, and all responses when `isWholeFleet` or the local apps do.
    onChanged: (clearCached) => {
      appStates.onChanged(clearCached);
      const allApps = undefined;
      routers.onWholeFleetChanged(() => clearCached(allApps));
      onLocalAppsChanged(daemon, () => clearCached(allApps));
    },
  });
}

/** Adds the route that returns one page of an app's machines in this region. */
export function addInstancesRoute(server: Hono, { daemon, appReader, workers, workerView }: LookupParts): void {
  const { writeWaiter, appStates } = workerView;
  const { name: region, generation } = daemon.database.cluster;
  serve(server, API.listInstances, async (c) => {
    const name = c.req.param("app");
    const limit = limitOf(c);
    const waitOutcome = await awaitRequestedWrite(c, writeWaiter);
    const appSummary = appReader.app(name);
    if (appSummary === undefined && !daemon.replica.may("call-absent")) {
      // The app cannot be called absent, because other agents of the region may have rows that this one lacks.
      throw new AppError("not-ready", `this agent has not caught up with region ${region} yet`);
    }
    if (appSummary === undefined) {
      // A caller takes this response as proof that the region lacks the app. `generation`
      // rises with each restore, so the caller can check that the response does not predate the last one.
      return problemResponse(new AppError("app-absent", `app ${name} is not in region ${region}`), {
        region,
        generation,
        ...waitOutcome,
      });
    }
    const options = { limit, after: c.req.query("after") };
    const { leftOut, next = null, ...found } = machinesOf(daemon.database, workers.availability, name, options);
    const paging = leftOut === 0 ? {} : { left_out: leftOut, next };
    // Report the greater of two ages: the age of these machines' rows, and the age of this agent's whole replica.
    const ageMs = Math.max(appStates.ageMsOf(found.machines), staleMsOf(daemon));
    return { region, generation, ...appSummary, age_ms: ageMs, ...waitOutcome, ...paging, ...found };
  });
}

export function limitOf(c: Context): number {
  const limit = Number(c.req.query("limit") ?? INSTANCES_PAGE.usual);
  if (Number.isSafeInteger(limit) && limit >= 1 && limit <= INSTANCES_PAGE.max) return limit;
  throw new AppError("bad-request", `limit=${c.req.query("limit")} is not a number from 1 to ${INSTANCES_PAGE.max}`);
}

/**
 * Waits for the write that `?wait=` names. Returns `{ waited: true }` once the write has arrived, `{ waited: false }`
 * if the write belongs to another region, and `{}` if the request names no write.
 */
async function awaitRequestedWrite(c: Context, writeWaiter: WriteWaiter): Promise<{ waited?: boolean }> {
  const text = c.req.query("wait");
  if (text === undefined) return {};
  const withinMs = Number(c.req.query("wait_ms") ?? WAIT_DEFAULT_MS);
  if (!(withinMs >= 0)) throw new AppError("bad-request", `wait_ms=${c.req.query("wait_ms")} is not a number`);
  return { waited: await writeWaiter.waitForWrite(parseToken(text), withinMs) };
}
