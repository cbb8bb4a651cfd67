/**
 * Fetches the health of apps for `patina status`, either for the whole fleet or, if no router responds, for one region.
 * In the API, a `hurt` app is down or degraded, an `emptied` app has just lost its last endpoint, and `isWhole` says
 * that a list is complete.
 */
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { byUrgency, type ClusterFacts, summariseEmptied, summariseMostlyFailing, tallyOf } from "@patina/health";
import type { FleetAgent } from "@patina/operator";
import type { ClusterStatus } from "./status-cluster.js";

const TIMEOUT_MS = 3000;
/** The maximum number of agents in a cluster that are tried, one after another, for the list of unhealthy apps. */
const ASKED_MAX = 3;

/** `agents` must know every app, as routers do. */
export async function fleetAppHealth(agents: readonly FleetAgent[]) {
  // The smallest page is enough, because each page also summarises the whole fleet.
  return firstResponse(agents, async (client) => client.call(API.listAppHealth, { query: { limit: 1 } }));
}

/** Asks the region's agents that are `up`. Returns no facts if there are none, or if they deny this user access. */
export async function regionAppHealth({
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
    hurt: { ...tallyOf(facts.cluster, byCause), isWhole },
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
