/** Answers which apps of this region are hurt. The agent in charge has counted them already, so others ask it first. */
import { PatinaClient, serve } from "@patina/api";
import { type Answer, API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import type { Hono } from "hono";
import { appNames } from "../machines/app-list.js";
import type { Detail } from "../machines/detail.js";
import { type HealthWatch, watchHealth } from "./health-census.js";
import type { WorkerParts } from "./worker-parts.js";

/** A router waits two seconds, and this agent needs the rest to count by itself. */
const IN_CHARGE_ANSWERS_MS = 800;

interface Parts {
  readonly daemon: Daemon;
  readonly workers: WorkerParts;
  readonly detail: Detail;
  readonly endpointRules: EndpointRules;
}

/** Also begins the count. Returns what this agent knows without being asked. */
export function serveHealth(app: Hono, { daemon, workers, detail, endpointRules }: Parts): HealthWatch["knownHurt"] {
  const health = watchHealth({
    daemon,
    vouching: workers.vouching,
    rules: endpointRules,
    isInCharge: () => workers.lifeCycle.isInCharge,
    unwell: () => [
      ...workers.workers.down.keys(),
      ...[...daemon.store.orders.all().keys()].filter((worker) => workers.vouching.exclusionOf(worker) !== undefined),
    ],
    apps: async () => appNames(daemon, detail),
  });
  serve(app, API.listHurtApps, async (c) => {
    const counted = c.req.query("own") === "true" ? undefined : await askInCharge(daemon);
    return counted ?? (await health.countHurt());
  });
  return health.knownHurt;
}

/** Undefined if this agent has the lowest id itself, or if that member does not answer. */
async function askInCharge(daemon: Daemon): Promise<Answer<typeof API.listHurtApps> | undefined> {
  const lower = daemon.members().filter(({ state, nodeId }) => state === "alive" && nodeId < daemon.nodeId);
  if (lower.length === 0) return undefined;
  const { meta } = lower.reduce((a, b) => (a.nodeId < b.nodeId ? a : b));
  const client = new PatinaClient(meta.api, { timeoutMs: IN_CHARGE_ANSWERS_MS });
  return client.call(API.listHurtApps, { query: { own: true } }).catch(() => undefined);
}
