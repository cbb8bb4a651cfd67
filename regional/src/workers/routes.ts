/** The routes of a worker's life cycle, of a region's drain, and of registrars' leases. `operations.ts` describes them. */
import { jsonBody } from "@patina/api";
import { AppError } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { WHOLE_REGION } from "@patina/endpoints";
import type { Context, Hono } from "hono";
import { z } from "zod";
import { appNames } from "../machines/app-list.js";
import type { Detail } from "../machines/detail.js";
import { appsOn } from "../machines/machines.js";
import type { Routers } from "../routers/routers.js";
import { type DrainProgress, untilDrained } from "./drain-wait.js";
import type { WorkerParts } from "./worker-parts.js";
import { machineCounts } from "./worker-rows.js";

export interface WorkerRouteParts {
  readonly daemon: Daemon;
  readonly workers: WorkerParts;
  readonly detail: Detail;
  readonly routers: Routers;
}

const WAIT_MS_MAX = 20_000;
/** A shorter time would remove a worker whose agent is only restarted. */
const AWAY_SECONDS_MIN = 60;
const AWAY_SECONDS_MAX = 365 * 86_400;
const TEXT_MAX = 1000;
const FAILING_MAX = 100;
const PROBLEMS_MAX = 20;

const waitMs = z.coerce.number().min(0).max(WAIT_MS_MAX).optional();
const autoRemove = z.strictObject({
  after_seconds: z.number().int().min(AWAY_SECONDS_MIN).max(AWAY_SECONDS_MAX).nullable(),
});
const source = z.enum(["docker", "file", "consul"]);
const text = z.string().max(TEXT_MAX);
const report = z.object({
  failing: z
    .record(text, text)
    .refine((it) => Object.keys(it).length <= FAILING_MAX, `has more than ${FAILING_MAX} entries`)
    .default({}),
  problems: z.array(text).max(PROBLEMS_MAX).default([]),
});

export function addWorkerRoutes(app: Hono, parts: WorkerRouteParts): void {
  const { lifeCycle, registrars } = parts.workers;
  const { worker: self } = parts.daemon.store.owners.self;
  const named = (c: Context): string => {
    const worker = c.req.param("name") ?? "";
    lifeCycle.assertKnown(worker);
    return worker;
  };
  app.get("/v1/workers", (c) => c.json(workerList(parts, c.req.query("details") === "true")));
  app.get("/v1/workers/:name", (c) => {
    const worker = named(c);
    const apps = c.req.query("apps") === "true" ? { apps: appsOn(parts.daemon.store, [worker]) } : {};
    return c.json({ ...workerState(parts, worker), ...apps });
  });
  app.post("/v1/workers/:name/drain", async (c) => c.json(await drain(c, parts, named(c), "drain")));
  app.post("/v1/workers/:name/resume", async (c) => {
    const worker = named(c);
    await lifeCycle.resume(worker);
    return c.json(workerState(parts, worker));
  });
  app.delete("/v1/workers/:name", async (c) => {
    const worker = named(c);
    return c.json({ ...(await lifeCycle.remove(worker)), ...workerState(parts, worker) });
  });
  app.post("/v1/host/drain", async (c) => c.json(await drain(c, parts, self, "shutdown")));
  app.post("/v1/host/resume", async (c) => {
    await lifeCycle.lift(self, ["shutdown"]);
    return c.json(workerState(parts, self));
  });
  addRegionRoutes(app, parts);
  app.put("/v1/registrars/:source", async (c) => {
    await registrars.renew(valid(source, c.req.param("source"), "source"), valid(report, await jsonBody(c), "report"));
    return c.json({ worker: self });
  });
  app.delete("/v1/registrars/:source", async (c) => {
    await registrars.forget(valid(source, c.req.param("source"), "source"));
    return c.json({ worker: self });
  });
}

function addRegionRoutes(app: Hono, parts: WorkerRouteParts): void {
  const { lifeCycle } = parts.workers;
  app.get("/v1/region", (c) => {
    const isCutOff = parts.workers.workers.cutOffSinceMs !== undefined || !parts.daemon.hasSynced;
    return c.json({ ...regionState(parts), cut_off: isCutOff });
  });
  app.post("/v1/region/drain", async (c) => c.json(await drain(c, parts, WHOLE_REGION, "drain")));
  app.post("/v1/region/resume", async (c) => {
    await lifeCycle.lift(WHOLE_REGION, ["drain"]);
    return c.json(regionState(parts));
  });
  app.put("/v1/region/auto-remove", async (c) => {
    const { after_seconds: seconds } = valid(autoRemove, await jsonBody(c), "setting");
    await (seconds === null
      ? lifeCycle.lift(WHOLE_REGION, ["auto-remove"])
      : lifeCycle.order(WHOLE_REGION, "auto-remove", String(seconds)));
    return c.json(regionState(parts));
  });
}

async function drain(
  c: Context,
  parts: WorkerRouteParts,
  worker: string,
  kind: "drain" | "shutdown",
): Promise<object & Partial<DrainProgress>> {
  const { daemon, detail, routers, workers } = parts;
  const withinMs = valid(waitMs, c.req.query("wait_ms"), "wait_ms");
  await workers.lifeCycle.order(worker, kind);
  const isRegion = worker === WHOLE_REGION;
  const state = isRegion ? regionState(parts) : workerState(parts, worker);
  if (withinMs === undefined) return state;
  const apps = isRegion ? await appNames(daemon, detail) : appsOn(daemon.store, [worker]);
  const { signal } = c.req.raw;
  return {
    ...state,
    ...(await untilDrained({ daemon, routers: routers.inOrder(worker), worker, apps, withinMs, signal })),
  };
}

function regionState({ daemon: { store }, workers }: WorkerRouteParts): object {
  const seconds = store.orders.of(WHOLE_REGION)["auto-remove"]?.detail;
  const drained = workers.vouching.isRegionDrained;
  return { region: store.cluster.name, drained, auto_remove_seconds: seconds === undefined ? null : Number(seconds) };
}

function workerState({ daemon: { store }, workers: { workers, vouching } }: WorkerRouteParts, worker: string): object {
  const states = workers.agentsOf(worker).map(({ state }) => state);
  const isRunning = states.includes("alive") || states.includes("suspect");
  const isDown = workers.down.has(worker);
  const away = workers.down.get(worker)?.state ?? (states.includes("left") ? "left" : "unheard");
  return {
    region: store.cluster.name,
    worker,
    agent: states.length === 0 ? "none" : isRunning ? "running" : away,
    drained: vouching.orderFor(worker) !== undefined,
    out: vouching.barOf(worker) ?? (vouching.isRegionDrained ? "region-drained" : isDown ? "down" : null),
    registrars: Object.fromEntries(
      store.registrars.of(worker).map((it) => [it.source, it.isLapsed ? "silent" : "running"]),
    ),
  };
}

/** `workers` has one entry for each agent. `details` has one for each name, also for workers without an agent. */
function workerList(parts: WorkerRouteParts, isDetailed: boolean): object {
  const { daemon, workers } = parts;
  const { store, nodeId, apiUrl } = daemon;
  const apis = new Map([...daemon.members().map((it) => [it.nodeId, it.meta.api] as const), [nodeId, apiUrl]]);
  const agents = [...store.workers.all()].map(([node, worker]) => {
    return { worker, node, api: apis.get(node) ?? null, state: workers.workers.down.get(worker)?.state ?? "up" };
  });
  const list = { ...regionState(parts), self: store.owners.self.worker, workers: agents };
  if (!isDetailed) return list;
  const counts = machineCounts(store);
  const names = [...new Set([...workers.workers.names(), ...counts.keys()])].sort();
  return { ...list, details: names.map((it) => ({ ...workerState(parts, it), machines: counts.get(it) ?? 0 })) };
}

function valid<T>(schema: z.ZodType<T>, value: unknown, what: string): T {
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  throw new AppError("bad-request", `invalid ${what}: ${z.prettifyError(parsed.error)}`, {
    hint: "`GET /v1/openapi.json` describes the route.",
  });
}
