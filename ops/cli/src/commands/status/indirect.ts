/**
 * Lets `patina status` work through a tunnel or a local socket. For example, with a tunnel to `iad-1`, requests to
 * `iad-2` and `iad-3` fail even if both are healthy. The command therefore ignores those failures, and relies on what
 * `iad-1`, the "entry agent", reports about its cluster.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { type Answer, API } from "@patina/contract";
import { type AgentFacts, type ClusterFacts, factsOfRegion, factsOfReport } from "@patina/health";
import { entryAgentOf, entryAgentsOf, type Fleet, GLOBAL_CLUSTER, isLocalSocket } from "@patina/operator";
import type { AgentState } from "./agents.ts";
import { type ClusterFigures, type ClusterStatus, gatherClusterStatus } from "./cluster.ts";

/** Builds a cluster's status from the reachable agents, and fills in the rest from the entry agent's report. */
export async function gatherStatusIndirectly(
  fleet: Fleet,
  cluster: string,
  probedAgents: readonly AgentState[],
  reportsByCluster: Promise<ReadonlyMap<string, IndirectReport>>,
): Promise<ClusterStatus> {
  const reachable = probedAgents.filter(hasNetworkPath);
  const unreachedCount = probedAgents.length - reachable.length;
  if (unreachedCount === 0) return gatherClusterStatus(fleet, cluster, probedAgents);

  const report = (await reportsByCluster).get(cluster);
  const direct = await gatherClusterStatus(fleet, cluster, reachable, agentsReportedDown(report));
  const tunnelOrSocket = entryAgentOf(fleet)?.through;
  // A worker knows only its own region, whereas a router reports on every cluster.
  const isReportDue = entryAgentsOf(fleet).some((it) => it.cluster === cluster || it.cluster === GLOBAL_CLUSTER);
  const unreached = {
    agents: unreachedCount,
    seenBy: report?.ready === undefined ? undefined : report.by,
    isUnasked: isLocalSocket(tunnelOrSocket),
    isReportMissing: isReportDue && report?.ready === undefined,
  };
  return {
    figures: mergeFigures(direct, report, { reached: reachable.length, unreached: unreachedCount }),
    facts: { ...mergeFacts(direct.facts, report?.facts), unreached },
    up: direct.up,
  };
}

/**
 * Whether this host can reach the agent. An entry agent always counts as reachable, so an entry agent that does not
 * respond is shown as down.
 */
function hasNetworkPath({ fleetAgent, readiness }: AgentState): boolean {
  const hasResponded = readiness !== undefined;
  const isEntryAgent = fleetAgent.through !== undefined;
  return hasResponded || isEntryAgent;
}

/** Returns how many of the cluster's agents are down according to the entry agent's report. */
function agentsReportedDown(report: IndirectReport | undefined): "none" | "some" | "all" {
  if (report === undefined) return "none";
  const isWholeRegionUnresponsive = report.facts.failure !== undefined;
  if (isWholeRegionUnresponsive) return "all";
  return report.ready === report.agents ? "none" : "some";
}

type EntryAgent = NonNullable<ReturnType<typeof entryAgentOf>>;
type Report = Answer<typeof API.getClusterReport>;

const TIMEOUT_MS = 3000;
/**
 * An agent starts polling its members' readiness only when its report is first requested. The report is therefore
 * fetched twice, with this pause in between.
 */
const MEMBERS_ANSWER_WITHIN_MS = 1000;

/** What an entry agent reports about one cluster. */
interface IndirectReport {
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
 *
 * A worker reports on its own region. A router reports on the global tier and on every region, with a `failure` for a
 * region that does not respond to it.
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

function mergeFigures(
  direct: ClusterStatus,
  report: IndirectReport | undefined,
  agentCounts: { readonly reached: number; readonly unreached: number },
): ClusterFigures {
  // Only the report covers the unreached agents, so it takes precedence for counting agents.
  const agents = report?.agents ?? agentCounts.reached + agentCounts.unreached;
  const ready = report?.ready ?? direct.figures.ready;
  const isReadyUnknown = report?.ready === undefined;

  // For apps and the backup, the report only fills gaps.
  const apps = direct.figures.apps ?? report?.apps;
  const backup = direct.facts.backup ?? report?.facts.backup;
  const checkpointAgeMs = direct.figures.checkpoint_age_ms ?? backup?.ageMs;
  // A missing age normally means that there is no checkpoint. If no agent was reached, there may still be one.
  const isCheckpointUnknown = checkpointAgeMs === undefined && agentCounts.reached === 0;

  // The row is also printed as JSON, where a missing number is null, and a flag appears only if it is true.
  return {
    ...direct.figures,
    agents,
    ready,
    apps: apps ?? null,
    checkpoint_age_ms: checkpointAgeMs ?? null,
    checkpoint_waiting_ms: backup?.waitingMs ?? null,
    ...(isCheckpointUnknown && { checkpoint_unknown: true }),
    unreached: agentCounts.unreached,
    ...(isReadyUnknown && { ready_unknown: true }),
  };
}

/**
 * Merges what the command saw itself with the entry agent's report, so that each problem is reported once. For the
 * region as a whole, the direct facts take precedence. If both accounts have the same problem of an agent, the indirect
 * one is kept.
 */
function mergeFacts(direct: ClusterFacts, indirect: ClusterFacts | undefined): ClusterFacts {
  // An agent that cannot restore its backup at startup writes the reason, `waiting`, to the backup store. If either
  // source has that reason, this host's own failure to read the store is not worth reporting.
  const waiting = direct.waiting ?? indirect?.waiting;
  return {
    ...indirect,
    ...direct,
    agents: mergeWithoutDuplicates(direct.agents, indirect?.agents ?? []),
    // This command has not probed every agent, so `agents` may leave out healthy ones.
    isAllAsked: false,
    backup: direct.backup ?? indirect?.backup,
    localApps: direct.localApps ?? indirect?.localApps,
    waiting,
    storeFailure: waiting === undefined ? direct.storeFailure : undefined,
  };
}

/**
 * Combines the direct and indirect facts about agents. The entry agent appears in both, possibly under different names,
 * so problems that the indirect report already has are dropped from the direct facts.
 */
function mergeWithoutDuplicates(direct: readonly AgentFacts[], indirect: readonly AgentFacts[]): AgentFacts[] {
  const reportedTexts = new Set(
    indirect.flatMap(({ reported = [], reasons = [] }) => [...reported.map(({ text }) => text), ...reasons]),
  );
  return [...direct.map((agent) => withoutKnownProblems(agent, reportedTexts)), ...indirect];
}

/** An agent's problems are its warnings (`reported`), and the `reasons` for which it is not ready. */
function withoutKnownProblems(agent: AgentFacts, knownTexts: ReadonlySet<string>): AgentFacts {
  const { state, reasons = [], reported: warnings = [] } = agent;
  const isKnownAsUnready = state === "unready" && reasons.some((reason) => knownTexts.has(reason));
  return {
    ...agent,
    // The agent is still unready. Calling this copy `running` keeps it from being reported a second time.
    state: isKnownAsUnready ? "running" : state,
    reported: warnings.filter(({ text }) => !knownTexts.has(text)),
  };
}
