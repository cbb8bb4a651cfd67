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
import type { AppReader } from "../machines/app-reader.js";
import { type HealthWatch, startHealthCensus } from "./health-census.js";
import type { WorkerTracking } from "./worker-parts.js";

/**
 * A router waits two seconds for the response. This timeout leaves enough of that for this agent to count for itself.
 */
const COORDINATOR_TIMEOUT_MS = 800;

interface Parts {
  readonly daemon: Daemon;
  readonly workers: WorkerTracking;
  readonly appReader: AppReader;
  readonly endpointRules: EndpointRules;
}

/**
 * Adds the route and starts the count. Returns a function that gives the latest result if this agent is the
 * coordinator.
 */
export function serveUnhealthyApps(
  app: Hono,
  { daemon, workers, appReader, endpointRules }: Parts,
): HealthWatch["knownUnhealthyApps"] {
  const health = startHealthCensus({
    daemon,
    availability: workers.availability,
    rules: endpointRules,
    isCoordinator: () => workers.lifeCycle.isCoordinator,
    unavailableWorkers: () => unavailableWorkers(daemon, workers),
    apps: async () => appNames(daemon, appReader),
  });
  serve(app, API.listHurtApps, async (c) => {
    // A forwarded request has `own=true`, so that it is not forwarded again.
    const coordinatorResult = c.req.query("own") === "true" ? undefined : await askCoordinator(daemon);
    return coordinatorResult ?? (await health.countUnhealthy());
  });
  return health.knownUnhealthyApps;
}

/** The workers that are down, and those that an order (administrative state, such as a drain) excludes from traffic. */
function unavailableWorkers({ database }: Daemon, { workers, availability }: WorkerTracking): string[] {
  const down = [...workers.down.keys()];
  const withOrders = [...database.orders.all().keys()];
  return [...down, ...withOrders.filter((worker) => availability.exclusionOf(worker) !== undefined)];
}

/**
 * Asks the coordinator, which is the live member with the lowest node id. Returns undefined if that is this agent, or
 * if it does not respond.
 */
async function askCoordinator(daemon: Daemon): Promise<Answer<typeof API.listHurtApps> | undefined> {
  const members = daemon.members();
  const coordinatorId = coordinatorOf(daemon.nodeId, members);
  const coordinator = members.find(({ nodeId }) => nodeId === coordinatorId);
  if (coordinator === undefined || coordinatorId === daemon.nodeId) return undefined;
  const client = new PatinaClient(coordinator.meta.api, { timeoutMs: COORDINATOR_TIMEOUT_MS });
  return client.call(API.listHurtApps, { query: { own: true } }).catch(() => undefined);
}
