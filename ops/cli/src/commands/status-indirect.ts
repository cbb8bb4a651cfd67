/**
 * Lets `patina status` work when this host cannot reach most agents, because it connects through a tunnel or a local
 * socket. An agent that it can reach is called an entry agent. A failed request to any other agent proves nothing about
 * that agent's health. This file therefore fetches the entry agents' reports on the others, and merges these indirect
 * reports with what the command could observe directly.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { type Answer, API } from "@patina/contract";
import { type AgentFacts, type ClusterFacts, factsOfRegion, factsOfReport } from "@patina/health";
import { entryAgentOf, type Fleet, GLOBAL_CLUSTER, isLocalSocket } from "@patina/operator";
import type { AgentState } from "./status-agents.js";
import { gatherClusterStatus, type ClusterStatus } from "./status-cluster.js";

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

/** Builds a cluster's status from the agents that were reached, and fills the gaps from the indirect report. */
export async function gatherStatusIndirectly(
  fleet: Fleet,
  cluster: string,
  states: readonly AgentState[],
  indirectReports: Promise<ReadonlyMap<string, IndirectReport>>,
): Promise<ClusterStatus> {
  // An entry agent (`through`) counts even without a response, because its silence does show that it is down.
  const reached = states.filter(
    ({ of: fleetAgent, readiness }) => readiness !== undefined || fleetAgent.through !== undefined,
  );
  const unreached = states.length - reached.length;
  if (unreached === 0) return gatherClusterStatus(fleet, cluster, states);
  const indirect = (await indirectReports).get(cluster);
  // `failure` means that the routers get no answer from the region. If agents are down, the store is read for the
  // reason.
  let down: "some" | "all" | undefined;
  if (indirect?.facts.failure !== undefined) down = "all";
  else if (indirect?.ready !== indirect?.agents) down = "some";
  const direct = await gatherClusterStatus(fleet, cluster, reached, down);
  const backup = direct.facts.backup ?? indirect?.facts.backup;
  const ageMs = direct.figures.checkpoint_age_ms ?? backup?.ageMs;
  const figures = {
    ...direct.figures,
    agents: indirect?.agents ?? states.length,
    ready: indirect?.ready ?? direct.figures.ready,
    apps: direct.figures.apps ?? indirect?.apps ?? null,
    checkpoint_age_ms: ageMs ?? null,
    checkpoint_waiting_ms: backup?.waitingMs ?? null,
    ...(ageMs === undefined && reached.length === 0 && { checkpoint_unknown: true as const }),
    unreached,
    ...(indirect?.ready === undefined && { ready_unknown: true as const }),
  };
  // `waiting` is the reason that agents have left in the store for not restoring yet. If it is known, it does not
  // matter that this host cannot read the store.
  const waiting = direct.facts.waiting ?? indirect?.facts.waiting;
  const facts = {
    ...indirect?.facts,
    ...direct.facts,
    agents: mergeWithoutDuplicates(direct.facts.agents, indirect?.facts.agents ?? []),
    // This command has not probed every agent, so `agents` may leave out healthy ones.
    isAllAsked: false,
    backup,
    waiting,
    storeFailure: waiting === undefined ? direct.facts.storeFailure : undefined,
    // A command that uses a local socket does not even try the other agents, which `isUnasked` records.
    unreached: { agents: unreached, seenBy: indirect?.by, isUnasked: isLocalSocket(entryAgentOf(fleet)?.through) },
  };
  return { figures, facts, up: direct.up };
}

/**
 * Combines the direct and indirect facts about agents. The entry agent appears in both, possibly under different names,
 * so problems that the indirect report already has are dropped from the direct facts.
 */
function mergeWithoutDuplicates(direct: readonly AgentFacts[], indirect: readonly AgentFacts[]): AgentFacts[] {
  const reportedTexts = new Set(
    indirect.flatMap(({ reported = [], reasons = [] }) => [...reported.map(({ text }) => text), ...reasons]),
  );
  const rest = direct.map((it): AgentFacts => {
    const isDuplicate = it.state === "unready" && it.reasons?.some((reason) => reportedTexts.has(reason)) === true;
    return {
      ...it,
      state: isDuplicate ? "running" : it.state,
      reported: it.reported?.filter(({ text }) => !reportedTexts.has(text)) ?? [],
    };
  });
  return [...rest, ...indirect];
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
