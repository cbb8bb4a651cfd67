/** Gathers the state of the whole fleet for `patina status`. */
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import {
  byUrgency,
  type ClusterFacts,
  summariseEmptied,
  summariseMostlyFailing,
  tallyOf,
  type UnhealthyApps,
} from "@patina/health";
import {
  bestQueryTargets,
  entryAgentsOf,
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  latestHeartbeats,
  mapLimited,
  waitUntil,
} from "@patina/operator";
import { probeAgentState } from "./agents.ts";
import { type ClusterStatus, gatherClusterStatus } from "./cluster.ts";
import { fetchIndirectReports, gatherStatusIndirectly } from "./indirect.ts";

const TIMEOUT_MS = 3000;
/** A region that has just started needs time to send a heartbeat. */
const HEARTBEAT_WITHIN_MS = 6000;

/** Returns the status of every cluster, and the fleet's unhealthy apps, if any agent could list them. */
export async function gatherFleetStatus(
  fleet: Fleet,
): Promise<{ statuses: ClusterStatus[]; unhealthyApps: UnhealthyApps | undefined }> {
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
    facts: { ...facts, partialView: routers.length === 0 ? partialViewError?.message : undefined },
    up: routers,
  };
  return { statuses: [...completedRegions, global], unhealthyApps: appHealth?.hurt };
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
  let overdueMsByRegion = new Map<string, number>();
  await waitUntil(async () => {
    const regions = [...((await latestHeartbeats(routers))?.values() ?? [])];
    const overdue = regions.filter(({ region, grade }) => grade !== "fresh" && running.has(region));
    overdueMsByRegion = new Map(overdue.map(({ region, ageMs }) => [region, ageMs]));
    return overdue.length === 0;
  }, HEARTBEAT_WITHIN_MS);
  return overdueMsByRegion;
}

/** The maximum number of agents in a cluster that are tried, one after another, for the list of unhealthy apps. */
const ASKED_MAX = 3;

/** `agents` must know every app, as routers do. */
async function fleetAppHealth(agents: readonly FleetAgent[]) {
  // The smallest page is enough, because each page also summarises the whole fleet.
  return firstResponse(agents, async (client) => client.call(API.listAppHealth, { query: { limit: 1 } }));
}

/** Asks the region's agents that are `up`. Returns no facts if there are none, or if they deny this user access. */
async function regionAppHealth({
  up,
  facts,
}: ClusterStatus): Promise<Pick<ClusterFacts, "hurt" | "emptied" | "mostlyFailing">> {
  if (up.length === 0 || facts.refusal !== undefined) return {};
  const [hurt, emptied] = await Promise.all([
    firstResponse(up, async (client) => client.call(API.listHurtApps)),
    firstResponse(up, async (client) => client.call(API.listEmptiedApps)),
  ]);
  const { byCause = {}, isWhole = false } = hurt ?? {};
  // An app that is already listed as unhealthy is not reported again as emptied.
  const unhealthyApps = new Set(Object.values(byCause).flat());
  const emptiedApps = emptied?.apps.filter(({ app }) => !unhealthyApps.has(app)) ?? [];
  // Emptied apps are found in the region's history of changes, so say if that could not be searched fully.
  const whyUnchecked = emptied === undefined ? "its history is unavailable" : emptied.limitation;
  const unchecked = whyUnchecked === undefined ? [] : [{ region: facts.cluster, reason: whyUnchecked }];
  return {
    hurt: { ...tallyOf(facts.cluster, byCause, hurt?.impaired), isWhole },
    mostlyFailing: summariseMostlyFailing([[facts.cluster, hurt?.impaired]]),
    emptied: { ...summariseEmptied(emptiedApps.sort(byUrgency)), isWhole: emptied?.isWhole ?? true, unchecked },
  };
}

/** Returns the first successful response. Errors are ignored, because a failing agent is reported separately. */
async function firstResponse<T>(
  agents: readonly FleetAgent[],
  ask: (client: PatinaClient) => Promise<T>,
): Promise<T | undefined> {
  for (const { api } of agents.slice(0, ASKED_MAX)) {
    const answer = await ask(new PatinaClient(api, { timeoutMs: TIMEOUT_MS })).catch(() => undefined);
    if (answer !== undefined) return answer;
  }
  return undefined;
}
