/**
 * Serves the list of this region's unhealthy apps (`hurt` in the API), which should be serving but have no healthy
 * machine. The region's coordinator counts them continuously, so any other agent forwards the request to it. An agent
 * counts for itself only if the coordinator does not respond.
 */
import { PatinaClient, serve } from "@patina/api";
import { coordinatorOf } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import type { Hono } from "hono";
import { appNames } from "../machines/app-list.js";
import type { Detail } from "../machines/detail.js";
import { type HealthWatch, watchHealth } from "./health-census.js";
import type { WorkerParts } from "./worker-parts.js";

/**
 * A router waits two seconds for the response. This timeout leaves enough of that for this agent to count for itself.
 */
const IN_CHARGE_ANSWERS_MS = 800;

interface Parts {
  readonly daemon: Daemon;
  readonly workers: WorkerParts;
  readonly detail: Detail;
  readonly endpointRules: EndpointRules;
}

/**
 * Adds the route and starts the count. Returns a function that gives the latest result if this agent is the
 * coordinator.
 */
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

/**
 * Asks the live member with the lowest node id. Returns undefined if that is this agent, or if the member does not
 * respond.
 */
async function askInCharge(daemon: Daemon): Promise<Answer<typeof API.listHurtApps> | undefined> {
  const members = daemon.members();
  const coordinatorId = coordinatorOf(daemon.nodeId, members);
  const coordinator = members.find(({ nodeId }) => nodeId === coordinatorId);
  if (coordinator === undefined || coordinatorId === daemon.nodeId) return undefined;
  const client = new PatinaClient(coordinator.meta.api, { timeoutMs: IN_CHARGE_ANSWERS_MS });
  return client.call(API.listHurtApps, { query: { own: true } }).catch(() => undefined);
}
