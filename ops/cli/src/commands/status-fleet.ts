/**
 * Gathers the state of the whole fleet for `patina status`. Each cluster (a region, or the routers) gets a status with
 * `figures` for the printed table, `facts` from which warnings are derived, and the agents that are `up`.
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
import { probeAgentState } from "./status-agents.js";
import { fleetAppHealth, regionAppHealth } from "./status-apps.js";
import { type ClusterStatus, gatherClusterStatus } from "./status-cluster.js";
import { gatherStatusIndirectly } from "./status-indirect.js";
import { fetchIndirectReports } from "./status-reports.js";

type Regions = Answer<typeof API.listRegions>;

const TIMEOUT_MS = 3000;
/** How often at most the routers are asked for heartbeats. A region that has just started needs time to send one. */
const HEARTBEAT_POLLS_MAX = 12;
const POLL_EVERY_MS = 500;

/** Returns the status of every cluster, and the fleet's unhealthy (`hurt`) apps, if any agent could list them. */
export async function gatherFleetStatus(
  fleet: Fleet,
): Promise<{ statuses: ClusterStatus[]; hurt: UnhealthyApps | undefined }> {
  // An entry agent is the agent at the end of a tunnel or local socket. If the command uses such a connection, the
  // other agents may be out of reach, so the entry agents report on them.
  const entryAgents = entryAgentsOf(fleet);
  const indirectReports = entryAgents.length === 0 ? undefined : fetchIndirectReports(entryAgents);
  const inspect = async (cluster: string, agents: readonly FleetAgent[]): Promise<ClusterStatus> => {
    const states = await mapLimited(agents, probeAgentState);
    if (indirectReports === undefined) return gatherClusterStatus(fleet, cluster, states);
    return gatherStatusIndirectly(fleet, cluster, states, indirectReports);
  };

  // 1. Inspect the routers, the apps and the regions in parallel.
  const pendingRouterStatus = inspect(GLOBAL_CLUSTER, fleet.global);
  const pendingAgentsToAsk = bestQueryTargets(fleet);
  // The routers know every app. A standalone fleet is one region without routers, so its workers are asked instead.
  const pendingAppHealth = pendingAgentsToAsk.then(async ({ kind, agents }) =>
    fleetAppHealth(kind === "standalone" ? agents : (await pendingRouterStatus).up),
  );
  const pendingRegions = Object.entries(fleet.regions).map(async ([region, agents]) => inspect(region, agents));
  const [regions, appHealth] = await Promise.all([Promise.all(pendingRegions), pendingAppHealth]);
  const { figures, facts, up: routers } = await pendingRouterStatus;

  // 2. Complete each region's facts. `unheardMs` is the age of the region's last heartbeat, if that is overdue.
  const overdueMsByRegion = await overdueHeartbeats(routers, regions);
  const completeRegion = async (region: ClusterStatus): Promise<ClusterStatus> => {
    // Keep an age that an entry agent has already reported. Otherwise, use the age from the routers.
    const { cluster, unheardMs = overdueMsByRegion.get(cluster) } = region.facts;
    // If no agent could list the whole fleet's unhealthy apps, ask the region for its own unhealthy apps.
    const appFacts = appHealth === undefined ? await regionAppHealth(region) : {};
    return { ...region, facts: { ...region.facts, unheardMs, ...appFacts } };
  };
  const completedRegions = await Promise.all(regions.map(completeRegion));

  // 3. Complete the table's `global` row. A standalone fleet has this row too, with the app count from its workers.
  const { kind, partialViewError } = await pendingAgentsToAsk;
  const global: ClusterStatus = {
    figures: kind === "standalone" ? { ...figures, apps: appHealth?.total ?? null, standalone: true } : figures,
    // If no router responds, `partialView` says why some regions may be missing from the result.
    facts: { ...facts, partialView: routers.length === 0 ? partialViewError?.message : undefined },
    up: routers,
  };
  return { statuses: [...completedRegions, global], hurt: appHealth?.hurt };
}

/**
 * Returns the age of the last heartbeat for each running region whose heartbeat is overdue at the routers. Such a
 * region is not getting through to the routers, so they do not learn of its new apps.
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
