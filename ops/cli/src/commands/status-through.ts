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
import { entranceOf, type Fleet, GLOBAL_CLUSTER, isLocalSocket } from "@patina/operator";
import type { AgentState } from "./status-agents.js";
import { lookAtCluster, type Seen } from "./status-cluster.js";

type Entrance = NonNullable<ReturnType<typeof entranceOf>>;
type Report = Answer<typeof API.getClusterReport>;

const TIMEOUT_MS = 3000;
/**
 * An agent starts polling its members' readiness only when its report is first requested. The report is therefore
 * fetched twice, with this pause in between.
 */
const MEMBERS_ANSWER_WITHIN_MS = 1000;

/** What an entry agent reports about one cluster. */
interface Hearsay {
  readonly facts: ClusterFacts;
  /** The name of the entry agent. */
  readonly by?: string;
  /** The number of ready agents. Undefined if the entry agent does not know it. */
  readonly ready?: number;
  readonly agents?: number;
  readonly apps?: number;
}

/** Builds a cluster's status from the agents that were reached, and fills the gaps from the indirect report. */
export async function lookThrough(
  fleet: Fleet,
  cluster: string,
  states: readonly AgentState[],
  hearsay: Promise<ReadonlyMap<string, Hearsay>>,
): Promise<Seen> {
  const reached = states.filter(({ of, readiness }) => readiness !== undefined || of.through !== undefined);
  const unreached = states.length - reached.length;
  if (unreached === 0) return lookAtCluster(fleet, cluster, states);
  const heard = (await hearsay).get(cluster);
  let down: "some" | "all" | undefined;
  if (heard?.facts.failure !== undefined) down = "all";
  else if (heard?.ready !== heard?.agents) down = "some";
  const own = await lookAtCluster(fleet, cluster, reached, down);
  const backup = own.facts.backup ?? heard?.facts.backup;
  const ageMs = own.figures.checkpoint_age_ms ?? backup?.ageMs;
  const figures = {
    ...own.figures,
    agents: heard?.agents ?? states.length,
    ready: heard?.ready ?? own.figures.ready,
    apps: own.figures.apps ?? heard?.apps ?? null,
    checkpoint_age_ms: ageMs ?? null,
    checkpoint_waiting_ms: backup?.waitingMs ?? null,
    ...(ageMs === undefined && reached.length === 0 && { checkpoint_unknown: true as const }),
    unreached,
    ...(heard?.ready === undefined && { ready_unknown: true as const }),
  };
  const waiting = own.facts.waiting ?? heard?.facts.waiting;
  const facts = {
    ...heard?.facts,
    ...own.facts,
    agents: withoutEchoes(own.facts.agents, heard?.facts.agents ?? []),
    isAllAsked: false,
    backup,
    waiting,
    storeFailure: waiting === undefined ? own.facts.storeFailure : undefined,
    unreached: { agents: unreached, seenBy: heard?.by, isUnasked: isLocalSocket(entranceOf(fleet)?.through) },
  };
  return { figures, facts, up: own.up };
}

/**
 * Combines the direct and indirect facts about agents. The entry agent appears in both, possibly under different names,
 * so problems that the indirect report already has are dropped from the direct facts.
 */
function withoutEchoes(asked: readonly AgentFacts[], heard: readonly AgentFacts[]): AgentFacts[] {
  const said = new Set(
    heard.flatMap(({ reported = [], reasons = [] }) => [...reported.map(({ text }) => text), ...reasons]),
  );
  const rest = asked.map((it): AgentFacts => {
    const isEcho = it.state === "unready" && it.reasons?.some((reason) => said.has(reason)) === true;
    return {
      ...it,
      state: isEcho ? "running" : it.state,
      reported: it.reported?.filter(({ text }) => !said.has(text)) ?? [],
    };
  });
  return [...rest, ...heard];
}

/**
 * Returns a report for each cluster that some entry agent knows. Routers come first in the list, so a worker's report
 * on its own region replaces a router's.
 */
export async function hearsayAt(entrances: readonly Entrance[]): Promise<Map<string, Hearsay>> {
  const heard = await Promise.all(
    entrances.map(async (it) => (await heardBy(it)).map((one) => ({ ...one, by: it.name }))),
  );
  return new Map(heard.flat().map((it) => [it.facts.cluster, it]));
}

async function heardBy(entrance: Entrance): Promise<Hearsay[]> {
  const client = new PatinaClient(entrance.api, { timeoutMs: TIMEOUT_MS });
  const ask = async (): Promise<Hearsay[]> => {
    if (entrance.cluster === GLOBAL_CLUSTER) return ofFleet(client);
    const report = await client.call(API.getClusterReport);
    return [{ facts: factsOfReport(entrance.cluster, report), ...countsOf(report) }];
  };
  // Errors are ignored, because `status` separately reports an entry agent that is unreachable or rejects the user.
  const answer = async (): Promise<Hearsay[]> => ask().catch(() => []);
  await answer();
  await delay(MEMBERS_ANSWER_WITHIN_MS);
  return answer();
}

async function ofFleet(router: PatinaClient): Promise<Hearsay[]> {
  const { regions, routers } = await router.call(API.getFleetOverview);
  const heard = regions.map((it): Hearsay => {
    if (it.failure !== null) return { facts: factsOfRegion(it), ready: 0 };
    return { facts: factsOfRegion(it), apps: it.apps, ...(it.report && countsOf(it.report)) };
  });
  return [...heard, { facts: factsOfReport(GLOBAL_CLUSTER, routers), ...countsOf(routers) }];
}

function countsOf({ workers }: Report): Pick<Hearsay, "agents" | "ready"> {
  return { agents: Object.values(workers).reduce((sum, some) => sum + some, 0), ready: workers.alive ?? 0 };
}
