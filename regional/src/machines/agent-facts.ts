/**
 * Gathers what gossip and the replicated records say about the region's agents. `Workers` decides from these facts
 * which workers are down.
 *
 * A worker is a name such as `iad-2`, which several hosts may use in succession. Each host's agent is a node with its
 * own id. The "roster" is the replicated list of the nodes that are current members.
 */
import { hlcToMs } from "@patina/base";
import { type AgentSeen, replacedNodes } from "@patina/endpoints";
import { describeAgent } from "./describe-agent.js";
import type { HostAgent } from "./host-agent.js";
import type { AgentSelection } from "./refresh-scope.js";

export type AgentFactsSource = Pick<
  HostAgent,
  "credentials" | "deadAtLastStop" | "hasCaughtUpWith" | "isContested" | "members" | "nodeId" | "database"
>;

interface AgentFacts {
  readonly agents: AgentSeen[];
  /** True if this agent was removed, and a new host has taken its worker name. */
  readonly isSelfReplaced: boolean;
  readonly memberCount: number;
}

/** Describes the agents on the roster, and every agent that has or had one of the names in `workers`. */
export function gatherAgentFacts(
  daemon: AgentFactsSource,
  { roster, workers, formerNames }: AgentSelection,
  wallMs: number,
): AgentFacts {
  const { database, nodeId } = daemon;
  const ownWorker = database.owners.self.worker;
  const workerByNode = new Map<string, string>();
  for (const worker of workers) for (const node of database.workers.nodesNamed(worker)) workerByNode.set(node, worker);
  // A node is "replaced" if it was removed, and a new host has taken its worker name. Removals are recorded in
  // `orders`, the workers' administrative records.
  const replaced = replacedNodes(workerByNode, (worker) => database.orders.of(worker));
  const gossipStates = new Map(daemon.members().map(({ nodeId: node, state }) => [node, state]));
  const sinceRestoreMs = msSinceRestore(daemon, wallMs);

  const nodes = new Set([...roster, ...workerByNode.keys()]);
  const region = { roster, workerByNode, replaced, gossipStates, ownWorker, sinceRestoreMs, wallMs };
  const currentAgents = [...nodes].map((node) => describeAgent(daemon, node, region));
  return {
    agents: [...currentAgents, ...formerNames.map(agentForFormerName)],
    isSelfReplaced: replaced.has(nodeId) && workerByNode.get(nodeId) === ownWorker,
    memberCount: Math.max(roster.size, gossipStates.size),
  };
}

/**
 * Returns a placeholder agent for a node's former name. If a node was renamed from `iad-2` to `iad-9`, `iad-2` appears
 * as a separate agent that is gone. Machines that still name `iad-2` then get no traffic.
 */
function agentForFormerName({ node, worker }: AgentSelection["formerNames"][number]): AgentSeen {
  return { node: `${node}/${worker}`, worker, state: undefined, isEnlisted: false, isFormerName: true };
}

/**
 * Returns how long the region has been running again since a restore from a backup. A restore drops the members that
 * are down from the roster, and the region expects them back for a limited time. That time counts from the oldest entry
 * on the roster: if all hosts were down, from when the first host rejoined.
 */
function msSinceRestore({ database, nodeId }: AgentFactsSource, wallMs: number): number | undefined {
  // If no restore has dropped this host, the host has no reason to expect the members from before a restore.
  if (!database.members.wasAbsentAtRestore(nodeId)) return undefined;
  const firstJoinTimestamp = database.members.firstEnlistment();
  return firstJoinTimestamp === undefined ? 0 : wallMs - hlcToMs(firstJoinTimestamp);
}
