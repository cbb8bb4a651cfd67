/**
 * Builds the findings (entries of `patina status`) about a whole cluster that is out of contact. Each region sends
 * heartbeats to the routers, which are the agents of the global tier. There are three cases:
 *
 * - Unstarted: the region has never sent a heartbeat.
 * - Lost: none of the cluster's agents responds, either to the routers or to whoever gathered the facts.
 * - Silent: the region's heartbeat is overdue. A region can be both lost and silent.
 */
import { type AgentFacts, type ClusterFacts, GLOBAL } from "./facts.ts";
import { type Finding, findingOf } from "./finding.ts";
import type { FindingName } from "./kinds.ts";
import { duration } from "./words.ts";

export function contactFindings(facts: ClusterFacts): Finding[] {
  const { cluster, unheardMs: heartbeatAgeMs } = facts;
  const hasNeverReported = heartbeatAgeMs === null;
  if (hasNeverReported) {
    const detail = "The routers trust this region, and are waiting for its first agent";
    return [findingOf("unstarted-region", cluster, { detail, text: `${cluster} has not reported to the routers yet` })];
  }

  // The facts have the heartbeat's age only if it is overdue.
  const isOverdue = heartbeatAgeMs !== undefined;
  if (!isOverdue) return lossFindings(facts, "Routers get no answer from its agents");

  const detail = `Its last heartbeat is ${duration(heartbeatAgeMs)} old`;
  const text = `the routers have not heard from ${cluster} for ${duration(heartbeatAgeMs)}`;
  return [...lossFindings(facts, detail), findingOf("silent-region", cluster, { text, detail })];
}

/** Returns one finding if the cluster is lost, and otherwise none. */
function lossFindings(facts: ClusterFacts, detail: string): Finding[] {
  const { cluster, agents, isAllAsked, failure: routerFailure } = facts;
  // Unless every agent was asked directly, `agents` may omit the healthy ones.
  const hasCompleteList = isAllAsked === true && agents.length > 0;
  const isAllSilent = hasCompleteList && agents.every(({ state }) => state === "silent");
  if (!isAllSilent && routerFailure === undefined) return [];
  const reason = isAllSilent ? allSilentText(agents) : `does not answer the routers: ${routerFailure}`;
  const title = `${cluster === GLOBAL ? "The global tier" : cluster} does not answer`;
  const finding = findingOf(lossFindingName(cluster), cluster, { title, text: `${cluster} ${reason}`, detail });
  if (!isAllSilent || cluster === GLOBAL) return [finding];
  return [{ ...finding, impact: `As far as this host can tell, no lookups are being answered in ${cluster}` }];
}

function allSilentText(agents: readonly AgentFacts[]): string {
  if (agents.length === 1) return `${agents[0]?.name} does not answer, and is its only agent`;
  return `does not answer: all ${agents.length} agents are unreachable`;
}

export function lossFindingName(cluster: string): FindingName {
  return cluster === GLOBAL ? "lost-routers" : "lost-region";
}
