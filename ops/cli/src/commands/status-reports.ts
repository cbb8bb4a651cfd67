/**
 * Fetches second-hand reports on clusters, for a `patina status` that connects through a tunnel or a local socket. The
 * few agents that it can reach are called entry agents. A worker reports on its own region. A router reports on the
 * global tier and on every region, with a `failure` for a region that does not respond to it.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { type Answer, API } from "@patina/contract";
import { type ClusterFacts, factsOfRegion, factsOfReport } from "@patina/health";
import { type entryAgentOf, GLOBAL_CLUSTER } from "@patina/operator";

type EntryAgent = NonNullable<ReturnType<typeof entryAgentOf>>;
type Report = Answer<typeof API.getClusterReport>;

const TIMEOUT_MS = 3000;
/**
 * An agent starts polling its members' readiness only when its report is first requested. The report is therefore
 * fetched twice, with this pause in between.
 */
const MEMBERS_ANSWER_WITHIN_MS = 1000;

/** What an entry agent reports about one cluster. */
export interface IndirectReport {
  readonly facts: ClusterFacts;
  /** The name of the entry agent. */
  readonly by?: string;
  /** The number of ready agents. Undefined if the entry agent does not know it. */
  readonly ready?: number;
  readonly agents?: number;
  readonly apps?: number;
}

/**
 * Returns a report for each cluster that some entry agent knows. Routers come first in the list, so a worker's report
 * on its own region replaces a router's.
 */
export async function fetchIndirectReports(entryAgents: readonly EntryAgent[]): Promise<Map<string, IndirectReport>> {
  const indirect = await Promise.all(
    entryAgents.map(async (it) => (await reportsFrom(it)).map((one) => ({ ...one, by: it.name }))),
  );
  return new Map(indirect.flat().map((it) => [it.facts.cluster, it]));
}

async function reportsFrom(entryAgent: EntryAgent): Promise<IndirectReport[]> {
  const client = new PatinaClient(entryAgent.api, { timeoutMs: TIMEOUT_MS });
  const fetchReports = async (): Promise<IndirectReport[]> => {
    if (entryAgent.cluster === GLOBAL_CLUSTER) return reportsFromRouter(client);
    const report = await client.call(API.getClusterReport);
    return [{ facts: factsOfReport(entryAgent.cluster, report), ...countsOf(report) }];
  };
  // Errors are ignored, because `status` separately reports an entry agent that is unreachable or rejects the user.
  const tryFetch = async (): Promise<IndirectReport[]> => fetchReports().catch(() => []);
  await tryFetch();
  await delay(MEMBERS_ANSWER_WITHIN_MS);
  return tryFetch();
}

async function reportsFromRouter(router: PatinaClient): Promise<IndirectReport[]> {
  const { regions, routers } = await router.call(API.getFleetOverview);
  const indirect = regions.map((it): IndirectReport => {
    if (it.failure !== null) return { facts: factsOfRegion(it), ready: 0 };
    return { facts: factsOfRegion(it), apps: it.apps, ...(it.report && countsOf(it.report)) };
  });
  return [...indirect, { facts: factsOfReport(GLOBAL_CLUSTER, routers), ...countsOf(routers) }];
}

/** `workers` maps each state to the number of agents in it. */
function countsOf({ workers }: Report): Pick<IndirectReport, "agents" | "ready"> {
  return { agents: Object.values(workers).reduce((sum, some) => sum + some, 0), ready: workers.alive ?? 0 };
}
