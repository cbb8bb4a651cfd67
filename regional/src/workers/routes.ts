/**
 * The HTTP routes behind `patina workers` and `patina region drain`. The routes list, drain, resume and remove workers.
 * They also drain and resume the whole region, and set its limit for automatic removal.
 */
import { setTimeout as delay } from "node:timers/promises";
import { bodyOf, admittedRequestOf, serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API, DRAIN_WAIT_MS_MAX } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { WHOLE_REGION } from "@patina/endpoints";
import { monotonicMs } from "@patina/system";
import type { WorkerSource } from "@patina/view";
import type { Context, Hono } from "hono";
import { z } from "zod";
import { appNames } from "../machines/app-list.ts";
import type { AppReader } from "../machines/app-reader.ts";
import { appsOn } from "../machines/machines.ts";
import type { Routers } from "../routers/routers.ts";
import { type DrainProgress, untilDrained } from "./drain-wait.ts";
import { addLeaseRoutes } from "./lease-routes.ts";
import type { Removed } from "./life-cycle.ts";
import { regionState, workerList, type WorkerState, workerState } from "./state-responses.ts";
import type { WorkerTracking } from "./worker-tracking.ts";

const ADOPTED_WITHIN_MS = 5000;
const POLL_EVERY_MS = 50;

export interface WorkerRouteParts {
  readonly daemon: Daemon;
  readonly workers: WorkerTracking;
  readonly appReader: AppReader;
  readonly routers: Routers;
  readonly workerView: { readonly source: WorkerSource };
}

const waitMsSchema = z.coerce.number().min(0).max(DRAIN_WAIT_MS_MAX).optional();

export function addWorkerRoutes(app: Hono, parts: WorkerRouteParts): void {
  const { lifeCycle, registrars, availability } = parts.workers;
  const { worker: self } = parts.daemon.database.owners.self;
  const { events } = parts.daemon;
  const requestedWorker = (c: Context): string => {
    const worker = c.req.param("name") ?? "";
    lifeCycle.assertKnown(worker);
    return worker;
  };
  /** Runs `work` on the worker that the URL names, logs the event `action`, and returns the worker's new state. */
  const change = async (c: Context, action: string, work: (worker: string) => Promise<void>): Promise<WorkerState> => {
    const worker = requestedWorker(c);
    await events.runAndRecord(admittedRequestOf(c), { action, subject: worker }, async () => work(worker));
    return workerState(parts, worker);
  };
  /** Runs a removal as `change` would, and adds the number of deleted rows to the event and the response. */
  const remove = async (c: Context, subjectPrefix: string, work: (worker: string) => Promise<Removed>) => {
    const worker = requestedWorker(c);
    const operation = { action: "remove", subject: subjectPrefix + worker };
    const removed = await events.runAndRecord(
      admittedRequestOf(c),
      operation,
      async () => work(worker),
      deletedRowsText,
    );
    return { ...removed, ...workerState(parts, worker) };
  };

  serve(app, API.listWorkers, (c) => workerList(parts, c.req.query("details") === "true"));
  serve(app, API.getWorker, (c) => {
    const worker = requestedWorker(c);
    const apps = c.req.query("apps") === "true" ? { apps: appsOn(parts.daemon.database, [worker]) } : {};
    return { ...workerState(parts, worker), ...borrowedDrain(parts, worker), ...apps };
  });
  serve(app, API.drainWorker, async (c) => drain(c, parts, requestedWorker(c), "drain", workerState));
  serve(app, API.awaitTransfer, async (c) =>
    change(c, "transfer", async (worker) => lifeCycle.announceTransfer(worker)),
  );
  serve(app, API.resumeWorker, async (c) => change(c, "resume", async (worker) => lifeCycle.resume(worker)));
  serve(app, API.adoptMachines, async (c) => change(c, "adopt", async (worker) => adopt(parts, worker)));
  serve(app, API.removeWorker, async (c) => remove(c, "", async (worker) => lifeCycle.remove(worker)));
  serve(app, API.removeFormerHosts, async (c) =>
    remove(c, "former hosts of ", async (worker) => lifeCycle.removeFormerHosts(worker)),
  );
  // A "namesake" is another host that has, or had, this host's worker name.
  serve(app, API.listNamesakeMachines, () => ({ ids: availability.formerHosts.idsFromOtherHosts() }));
  addRebootRoutes(app, parts, self);
  addRegionRoutes(app, parts);
  addLeaseRoutes(app, registrars, self, parts.daemon.database.cluster.generation, events);
}

/**
 * Adds the routes with which a host drains itself before a reboot, and resumes afterwards. They use the separate order
 * `shutdown`, so that booting does not clear an operator's `drain`. Both routes fail unless the host holds its worker
 * name.
 */
function addRebootRoutes(app: Hono, parts: WorkerRouteParts, self: string): void {
  const { lifeCycle, ownName } = parts.workers;
  const { events, database } = parts.daemon;
  serve(app, API.drainHost, async (c) => {
    if (ownName.writeRefusalError !== undefined) throw ownName.writeRefusalError;
    return drain(c, parts, self, "shutdown", workerState);
  });
  serve(app, API.resumeHost, async (c) => {
    if (ownName.writeRefusalError !== undefined) throw ownName.writeRefusalError;
    const wasDrained = database.orders.of(self).shutdown !== undefined;
    await lifeCycle.clearAdminState(self, ["shutdown"]);
    if (wasDrained) await events.recordDone(admittedRequestOf(c), { action: "boot", subject: self });
    return workerState(parts, self);
  });
}

/**
 * Asks the worker's current host to adopt the rows of former hosts with the same name. If the adoption can begin
 * immediately, waits until it has finished.
 */
async function adopt({ daemon, workers }: WorkerRouteParts, worker: string): Promise<void> {
  const holder = await workers.lifeCycle.requestAdoption(worker);
  if (holder === undefined) return;
  const deadlineMs = monotonicMs() + ADOPTED_WITHIN_MS;
  // The host clears the order once it has adopted the rows.
  while (daemon.database.orders.of(worker)[`adoption/${holder}`] !== undefined) {
    if (monotonicMs() > deadlineMs) {
      throw new AppError("not-ready", `the host of worker ${worker} has not finished adopting the machines yet`, {
        hint: "The request stays valid for an hour. That agent's log shows what is delaying it.",
      });
    }
    await delay(POLL_EVERY_MS);
  }
}

function addRegionRoutes(app: Hono, parts: WorkerRouteParts): void {
  const { lifeCycle } = parts.workers;
  const { events } = parts.daemon;
  serve(app, API.getRegion, () => {
    const { replica } = parts.daemon;
    return {
      ...regionState(parts),
      ...borrowedDrain(parts, WHOLE_REGION),
      cut_off: !replica.may("coordinate"),
      impaired: !replica.may("attract-commands"),
    };
  });
  serve(app, API.drainRegion, async (c) => drain(c, parts, WHOLE_REGION, "drain", regionState));
  serve(app, API.resumeRegion, async (c) => {
    const operation = { action: "resume", subject: eventSubject(parts, WHOLE_REGION) };
    await events.runAndRecord(admittedRequestOf(c), operation, async () =>
      lifeCycle.clearAdminState(WHOLE_REGION, ["drain"]),
    );
    return regionState(parts);
  });
  serve(app, API.setAutoRemove, async (c) => {
    const { after_seconds: seconds } = await bodyOf(c, API.setAutoRemove);
    const operation = { action: "auto-remove", subject: seconds === null ? "never" : `after ${seconds} s` };
    await events.runAndRecord(admittedRequestOf(c), operation, async () =>
      seconds === null
        ? lifeCycle.clearAdminState(WHOLE_REGION, ["auto-remove"])
        : lifeCycle.setAdminState(WHOLE_REGION, "auto-remove", seconds),
    );
    return regionState(parts);
  });
}

/**
 * Drains `worker`, which may be `WHOLE_REGION`, and returns its new state. `kind` is `drain` if an operator sent the
 * request, and `shutdown` if the host is draining itself.
 */
async function drain<State>(
  c: Context,
  parts: WorkerRouteParts,
  worker: string,
  kind: "drain" | "shutdown",
  buildResponse: (parts: WorkerRouteParts, worker: string) => State,
): Promise<State | (State & DrainProgress)> {
  const { daemon, appReader, routers, workers } = parts;
  const withinMs = valid(waitMsSchema, c.req.query("wait_ms"), "wait_ms");
  // A `shutdown` order names its node, so that a later host with the same worker name does not inherit the drain.
  const stoppingNode = kind === "shutdown" ? daemon.nodeId : undefined;
  // A command that waits for a drain repeats its request.
  const isIdempotent = daemon.database.orders.of(worker)[kind] !== undefined;
  const operation = { action: kind, subject: eventSubject(parts, worker), isIdempotent };
  await daemon.events.runAndRecord(admittedRequestOf(c), operation, async () =>
    workers.lifeCycle.setAdminState(worker, kind, stoppingNode),
  );
  const isRegion = worker === WHOLE_REGION;
  const state = buildResponse(parts, worker);
  if (withinMs === undefined) return state;

  // With `wait_ms`, also wait until the other agents and the routers have stopped listing the machines.
  const apps = isRegion ? await appNames(daemon, appReader) : appsOn(daemon.database, [worker]);
  const { signal } = c.req.raw;
  return {
    ...state,
    ...(await untilDrained({ daemon, routers: routers.urlsInOrderFor(worker), worker, apps, withinMs, signal })),
  };
}

function borrowedDrain({ workerView: { source } }: WorkerRouteParts, worker: string): { borrowed_drain?: true } {
  return source.borrowed.hasDrainOf(worker) ? { borrowed_drain: true } : {};
}

function eventSubject({ daemon }: WorkerRouteParts, worker: string): string {
  return worker === WHOLE_REGION ? `region ${daemon.database.cluster.name}` : worker;
}

function deletedRowsText({ rows }: Removed): string {
  return `${rows} rows deleted`;
}

function valid<T>(schema: z.ZodType<T>, value: unknown, what: string): T {
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  throw new AppError("bad-request", `invalid ${what}: ${z.prettifyError(parsed.error)}`, {
    hint: "`GET /v1/openapi.json` describes the route.",
  });
}
