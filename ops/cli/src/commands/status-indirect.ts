/**
 * Lets `patina status` work through a tunnel or a local socket. For example, with a tunnel to `iad-1`, requests to
 * `iad-2` and `iad-3` fail even if both are healthy. The command therefore ignores those failures, and relies on what
 * `iad-1`, the "entry agent", reports about its cluster.
 */
import { entryAgentOf, type Fleet, isLocalSocket } from "@patina/operator";
import type { AgentState } from "./status-agents.js";
import { type ClusterStatus, gatherClusterStatus } from "./status-cluster.js";
import { mergeFacts } from "./status-merged-facts.js";
import { mergeFigures } from "./status-merged-figures.js";
import type { IndirectReport } from "./status-reports.js";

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
  // `isUnasked` means that the other agents were not even tried, as is the case with a local socket.
  const tunnelOrSocket = entryAgentOf(fleet)?.through;
  const unreached = { agents: unreachedCount, seenBy: report?.by, isUnasked: isLocalSocket(tunnelOrSocket) };
  return {
    // `patina status` prints `figures` as the cluster's row in its table, and derives its warnings from `facts`.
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
