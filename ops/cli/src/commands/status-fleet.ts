/**
 * Gathers the state of the whole fleet for `patina status`. It inspects all clusters in parallel, and adds two things
 * that the routers know: which apps are unhealthy (`hurt` in the API), and which regions' heartbeats are overdue. If no
 * router responds, each region is asked for its own unhealthy apps.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { type Answer, API } from "@patina/contract";
import { byUrgency, type ClusterFacts, type UnhealthyApps, summariseEmptied, tallyOf } from "@patina/health";
import {
  bestQueryTargets,
  entryAgentsOf,
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  mapLimited,
} from "@patina/operator";
import { readinessOf } from "./status-agents.js";
import { gatherClusterStatus, type ClusterStatus } from "./status-cluster.js";
import { fetchIndirectReports, gatherStatusIndirectly } from "./status-indirect.js";

type Regions = Answer<typeof API.listRegions>;

const TIMEOUT_MS = 3000;
/** An overdue heartbeat is polled this many times, so that a region that has just started has time to send one. */
const HEARTBEAT_POLLS_MAX = 12;
const POLL_EVERY_MS = 500;
/** The maximum number of agents in a cluster that are tried, one after another, for the list of unhealthy apps. */
const ASKED_MAX = 3;

/** Returns the status of every cluster (`seen`), and the fleet's unhealthy apps, if any agent could list them. */
export async function gatherFleetStatus(
  fleet: Fleet,
): Promise<{ seen: ClusterStatus[]; hurt: UnhealthyApps | undefined }> {
  // Through a tunnel or a local socket, only the entry agents are reachable, and they report on the others.
  const entryAgents = entryAgentsOf(fleet);
  const indirectReports = entryAgents.length === 0 ? undefined : fetchIndirectReports(entryAgents);
  const gather = async ([cluster, agents]: [string, readonly FleetAgent[]]): Promise<ClusterStatus> => {
    const states = await mapLimited(agents, readinessOf);
    return indirectReports === undefined
      ? gatherClusterStatus(fleet, cluster, states)
      : gatherStatusIndirectly(fleet, cluster, states, indirectReports);
  };
  const globalStatus = gather([GLOBAL_CLUSTER, fleet.global]);
  const queryTargets = bestQueryTargets(fleet);
  // The routers know every app. In a standalone fleet, the workers do.
  const fleetWideAgents = queryTargets.then(async ({ kind, agents }) =>
    kind === "standalone" ? agents : (await globalStatus).up,
  );
  const [regions, appHealth] = await Promise.all([
    Promise.all(Object.entries(fleet.regions).map(gather)),
    // The smallest page is enough, because each page also summarises the whole fleet.
    fleetWideAgents.then(async (agents) =>
      firstResponse(agents, async (it) => it.call(API.listAppHealth, { query: { limit: 1 } })),
    ),
  ]);
  const overdueMsByRegion = await overdueHeartbeats((await globalStatus).up, regions);
  const completed = regions.map(async (it): Promise<ClusterStatus> => {
    // Keep a heartbeat age that an entry agent has already reported.
    const { cluster, unheardMs = overdueMsByRegion.get(cluster) } = it.facts;
    return { ...it, facts: { ...it.facts, unheardMs, ...(appHealth === undefined && (await ownAppsOf(it))) } };
  });
  const [{ kind, partialViewError }, { figures, facts, up }] = await Promise.all([queryTargets, globalStatus]);
  const global: ClusterStatus = {
    figures: kind === "standalone" ? { ...figures, apps: appHealth?.total ?? null, standalone: true } : figures,
    // If no router responds, `partialView` says why some regions may be missing from the result.
    facts: { ...facts, partialView: up.length === 0 ? partialViewError?.message : undefined },
    up,
  };
  return { seen: [...(await Promise.all(completed)), global], hurt: appHealth?.hurt };
}

/** Without a router, each region still knows which apps are unhealthy there, and which have just lost their last endpoint. */
async function ownAppsOf({ up, facts }: ClusterStatus): Promise<Pick<ClusterFacts, "hurt" | "emptied">> {
  if (up.length === 0 || facts.refusal !== undefined) return {};
  const [{ byCause = {}, isWhole = false } = {}, emptied] = await Promise.all([
    firstResponse(up, async (it) => it.call(API.listHurtApps)),
    firstResponse(up, async (it) => it.call(API.listEmptiedApps)),
  ]);
  // An app that is already listed as unhealthy is not reported again as emptied. `isWhole` says that a list is
  // complete.
  const unhealthy = new Set(Object.values(byCause).flat());
  const apps = emptied?.apps.filter(({ app }) => !unhealthy.has(app)) ?? [];
  const reason = emptied === undefined ? "its history is unavailable" : emptied.limitation;
  const unchecked = reason === undefined ? [] : [{ region: facts.cluster, reason }];
  return {
    hurt: { ...tallyOf(facts.cluster, byCause), isWhole },
    emptied: { ...summariseEmptied(apps.sort(byUrgency)), isWhole: emptied?.isWhole ?? true, unchecked },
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
