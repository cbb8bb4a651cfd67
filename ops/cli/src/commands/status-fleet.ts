/**
 * Gathers the state of the whole fleet for `patina status`:
 *
 * 1. It inspects all clusters in parallel. Each has `figures` for the table, and `facts` from which findings follow.
 * 2. It asks the routers which apps are unhealthy (`hurt` in the API), and which regions' heartbeats are overdue.
 * 3. If no router has listed the unhealthy apps, it asks each region for its own.
 *
 * A standalone fleet is a single region without routers.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { type Answer, API } from "@patina/contract";
import type { UnhealthyApps } from "@patina/health";
import {
  bestQueryTargets,
  entryAgentsOf,
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  mapLimited,
} from "@patina/operator";
import { readinessOf } from "./status-agents.js";
import { fleetAppHealth, regionAppHealth } from "./status-apps.js";
import { type ClusterStatus, gatherClusterStatus } from "./status-cluster.js";
import { gatherStatusIndirectly } from "./status-indirect.js";
import { fetchIndirectReports } from "./status-reports.js";

type Regions = Answer<typeof API.listRegions>;

const TIMEOUT_MS = 3000;
/** An overdue heartbeat is polled this many times, so that a region that has just started has time to send one. */
const HEARTBEAT_POLLS_MAX = 12;
const POLL_EVERY_MS = 500;

/** Returns the status of every cluster, and the fleet's unhealthy apps, if any agent could list them. */
export async function gatherFleetStatus(
  fleet: Fleet,
): Promise<{ statuses: ClusterStatus[]; hurt: UnhealthyApps | undefined }> {
  // Through a tunnel or a local socket, only the entry agents are reachable, and they report on the others.
  const entryAgents = entryAgentsOf(fleet);
  const indirectReports = entryAgents.length === 0 ? undefined : fetchIndirectReports(entryAgents);
  const inspect = async (cluster: string, agents: readonly FleetAgent[]): Promise<ClusterStatus> => {
    const states = await mapLimited(agents, readinessOf);
    if (indirectReports === undefined) return gatherClusterStatus(fleet, cluster, states);
    return gatherStatusIndirectly(fleet, cluster, states, indirectReports);
  };
  const pendingGlobal = inspect(GLOBAL_CLUSTER, fleet.global);
  const pendingTargets = bestQueryTargets(fleet);
  // The routers know every app. In a standalone fleet, the workers do.
  const pendingAppHealth = pendingTargets.then(async ({ kind, agents }) =>
    fleetAppHealth(kind === "standalone" ? agents : (await pendingGlobal).up),
  );
  const pendingRegions = Object.entries(fleet.regions).map(async ([region, agents]) => inspect(region, agents));
  const [regions, appHealth] = await Promise.all([Promise.all(pendingRegions), pendingAppHealth]);
  const { figures, facts, up: routers } = await pendingGlobal;

  const overdueMsByRegion = await overdueHeartbeats(routers, regions);
  const completeRegion = async (region: ClusterStatus): Promise<ClusterStatus> => {
    // `unheardMs` is the age of an overdue heartbeat. An entry agent may already have reported it.
    const { cluster, unheardMs = overdueMsByRegion.get(cluster) } = region.facts;
    const appFacts = appHealth === undefined ? await regionAppHealth(region) : {};
    return { ...region, facts: { ...region.facts, unheardMs, ...appFacts } };
  };
  const completedRegions = await Promise.all(regions.map(completeRegion));

  const { kind, partialViewError } = await pendingTargets;
  const global: ClusterStatus = {
    figures: kind === "standalone" ? { ...figures, apps: appHealth?.total ?? null, standalone: true } : figures,
    // If no router responds, `partialView` says why some regions may be missing from the result.
    facts: { ...facts, partialView: routers.length === 0 ? partialViewError?.message : undefined },
    up: routers,
  };
  return { statuses: [...completedRegions, global], hurt: appHealth?.hurt };
}

/**
 * Returns the age of the last heartbeat for each running region whose heartbeat is overdue. The index lacks the new
 * apps of such a region.
 */
async function overdueHeartbeats(
  routers: readonly FleetAgent[],
  regionStatuses: readonly ClusterStatus[],
): Promise<Map<string, number>> {
  const running = new Set(regionStatuses.flatMap(({ figures }) => (figures.ready > 0 ? figures.cluster : [])));
  const ask = async ({ api }: FleetAgent): Promise<Regions> =>
    new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.listRegions);
  for (let poll = 1; ; poll++) {
    const { regions } = await Promise.any(routers.map(ask)).catch((): Regions => ({ regions: [] }));
    const overdue = regions.filter(({ region, grade }) => grade !== "fresh" && running.has(region));
    if (overdue.length === 0 || poll === HEARTBEAT_POLLS_MAX)
      return new Map(overdue.map(({ region, ageMs }) => [region, ageMs]));
    await delay(POLL_EVERY_MS);
  }
}
