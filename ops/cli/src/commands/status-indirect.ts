/**
 * Lets `patina status` work when this host cannot reach most agents, because it connects through a tunnel or a local
 * socket. An agent that it can reach is called an entry agent. A failed request to any other agent proves nothing about
 * that agent's health. This file therefore merges what the command saw directly with the entry agent's indirect report.
 * For example, with a tunnel to `iad-1`, only that agent responds, but its report shows that all three are ready.
 *
 * A cluster's status has `figures`, which are its row in the table, and `facts`, from which findings are derived.
 */
import { entryAgentOf, type Fleet, isLocalSocket } from "@patina/operator";
import type { AgentState } from "./status-agents.js";
import { type ClusterFigures, type ClusterStatus, gatherClusterStatus } from "./status-cluster.js";
import { mergeFacts } from "./status-merged-facts.js";
import type { IndirectReport } from "./status-reports.js";

/** Builds a cluster's status from the agents that were reached, and fills the gaps from the indirect report. */
export async function gatherStatusIndirectly(
  fleet: Fleet,
  cluster: string,
  states: readonly AgentState[],
  indirectReports: Promise<ReadonlyMap<string, IndirectReport>>,
): Promise<ClusterStatus> {
  const reached = states.filter(isProbeConclusive);
  const unreached = states.length - reached.length;
  if (unreached === 0) return gatherClusterStatus(fleet, cluster, states);
  const indirect = (await indirectReports).get(cluster);
  const direct = await gatherClusterStatus(fleet, cluster, reached, agentsReportedDown(indirect));
  // A command that uses a local socket does not even try the other agents.
  const tunnelOrSocket = entryAgentOf(fleet)?.through;
  const isUnasked = isLocalSocket(tunnelOrSocket);
  return {
    figures: mergeFigures(direct, indirect, { reached: reached.length, unreached }),
    facts: {
      ...mergeFacts(direct.facts, indirect?.facts),
      unreached: { agents: unreached, seenBy: indirect?.by, isUnasked },
    },
    up: direct.up,
  };
}

/** A response shows that an agent is up. Silence shows that it is down only if this host has a path to it. */
function isProbeConclusive({ fleetAgent, readiness }: AgentState): boolean {
  const hasResponded = readiness !== undefined;
  const isEntryAgent = fleetAgent.through !== undefined;
  return hasResponded || isEntryAgent;
}

/** If agents are down, `gatherClusterStatus` looks for the reason in the checkpoint store. */
function agentsReportedDown(report: IndirectReport | undefined): "none" | "some" | "all" {
  if (report === undefined) return "none";
  if (report.facts.failure !== undefined) return "all"; // The routers get no answer from the region.
  return report.ready === report.agents ? "none" : "some";
}

function mergeFigures(
  direct: ClusterStatus,
  indirect: IndirectReport | undefined,
  { reached, unreached }: { readonly reached: number; readonly unreached: number },
): ClusterFigures {
  return {
    ...direct.figures,
    // The indirect report counts all agents, so it wins for these two figures.
    agents: indirect?.agents ?? reached + unreached,
    ready: indirect?.ready ?? direct.figures.ready,
    // For the rest, the report only fills gaps.
    apps: direct.figures.apps ?? indirect?.apps ?? null,
    ...checkpointFigures(direct, indirect, reached),
    unreached,
    ...(indirect?.ready === undefined && { ready_unknown: true }),
  };
}

function checkpointFigures(direct: ClusterStatus, indirect: IndirectReport | undefined, reached: number) {
  const backup = direct.facts.backup ?? indirect?.facts.backup;
  const ageMs = direct.figures.checkpoint_age_ms ?? backup?.ageMs;
  const figures = { checkpoint_age_ms: ageMs ?? null, checkpoint_waiting_ms: backup?.waitingMs ?? null };
  // Without the flag, an age of null would claim that the cluster has no checkpoint.
  const hasNobodyReported = ageMs === undefined && reached === 0;
  return hasNobodyReported ? { ...figures, checkpoint_unknown: true as const } : figures;
}
