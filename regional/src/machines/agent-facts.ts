/**
 * Gathers what gossip and the replicated records say about the region's agents. `Workers` calls `gatherAgentFacts` on
 * each refresh, and decides from the result which workers are down.
 *
 * A worker is a name such as `iad-2`, which several hosts may use in succession. Each host's agent is a node with its
 * own id. The "roster" is the replicated list of current members, and "orders" are administrative records about a
 * worker, such as its removal.
 */
import { hlcToMs, isUpFor } from "@patina/base";
import { type AgentSeen, areAllRemoved, isInTransfer, removedNodes, replacedNodes } from "@patina/endpoints";
import type { HostAgent } from "./host-agent.js";
import type { AgentSelection } from "./refresh-scope.js";

export type AgentFactsSource = Pick<
  HostAgent,
  "credentials" | "deadAtLastStop" | "hasCaughtUpWith" | "members" | "nodeId" | "database"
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
  const { database, nodeId, deadAtLastStop } = daemon;
  const ownWorker = database.owners.self.worker;
  const workerByNode = new Map<string, string>();
  for (const worker of workers) for (const node of database.workers.nodesNamed(worker)) workerByNode.set(node, worker);
  const replaced = replacedNodes(workerByNode, (worker) => database.orders.of(worker));
  const gossipStates = new Map(daemon.members().map(({ nodeId: node, state }) => [node, state]));
  const sinceRestoreMs = msSinceRestore(daemon, wallMs);

  const nodes = new Set([...roster, ...workerByNode.keys()]);
  const currentAgents = [...nodes].map((node): AgentSeen => {
    const isSelf = node === nodeId;
    const state = isSelf ? "alive" : gossipStates.get(node);
    const departure = database.members.departure(node);
    const recordedName = workerByNode.get(node);
    // This agent knows its own name even before the region has recorded it.
    const name = isSelf ? ownWorker : recordedName;
    // A replaced node was removed, and a new host has taken its name, so it no longer represents any worker.
    const worker = replaced.has(node) ? undefined : recordedName;
    // A restore has taken the node off the roster, but its host is expected back.
    const isAwaited = database.members.wasDropped(node) && !database.members.isNodeEvicted(node);
    return {
      node,
      worker,
      state,
      // The region's record that the node left or died. Unlike the gossip state, it survives restarts.
      departure: departure && { how: departure.how, agoMs: wallMs - hlcToMs(departure.hlc) },
      wasDead: deadAtLastStop.has(node),
      awaitedForMs: isAwaited ? sinceRestoreMs : undefined,
      // This replica may lack changes that the node made while it was away.
      isBehind: !isSelf && !daemon.hasCaughtUpWith(node),
      isEnlisted: roster.has(node),
      isRemoved: name !== undefined && removedNodes(database.orders.of(name)).includes(node),
      // An operator is moving the host to another region.
      isInTransfer: worker !== undefined && isInTransfer(database.orders.of(worker), node, wallMs),
      isUnnamed: isSelf && recordedName !== ownWorker,
      olderNodes: name !== undefined && isUpFor("work", state) ? olderNodesOf(daemon, node, name) : [],
    };
  });
  return {
    agents: [...currentAgents, ...formerNames.map(agentForFormerName)],
    isSelfReplaced: replaced.has(nodeId) && workerByNode.get(nodeId) === ownWorker,
    memberCount: Math.max(roster.size, gossipStates.size),
  };
}

/** Each former name of a renamed node appears as a separate agent that is gone, so that its machines get no traffic. */
function agentForFormerName({ node, worker }: AgentSelection["formerNames"][number]): AgentSeen {
  return { node: `${node}/${worker}`, worker, state: undefined, isEnlisted: false, isFormerName: true };
}

/**
 * The time since the region resumed after a restore, which limits how long its former members are awaited. Undefined
 * unless the restore also took this agent off the roster, because a new host has no reason to expect the old ones.
 */
function msSinceRestore({ database, nodeId }: AgentFactsSource, wallMs: number): number | undefined {
  if (!database.members.wasDropped(nodeId)) return undefined;
  const firstJoinTimestamp = database.members.firstEnlistment();
  return firstJoinTimestamp === undefined ? 0 : wallMs - hlcToMs(firstJoinTimestamp);
}

/** The nodes of the hosts that got the worker name before `node`, except removed ones. */
export function olderNodesOf(daemon: AgentFactsSource, node: string, worker: string): string[] {
  const { database } = daemon;
  const isOnlyNodeWithName = database.workers.nodesNamed(worker).every((it) => it === node);
  if (isOnlyNodeWithName) return [];
  const hostsOldestFirst = database.workerRows.hosts(worker);
  const unremovedNodesOf = (hosts: typeof hostsOldestFirst): string[] => {
    const removed = removedNodes(database.orders.of(worker));
    return hosts.flatMap(({ nodes }) => nodes).filter((it) => !removed.includes(it));
  };
  const hostIndex = hostsOldestFirst.findIndex(({ nodes }) => nodes.includes(node));
  if (hostIndex !== -1) return unremovedNodesOf(hostsOldestFirst.slice(0, hostIndex));

  // The node is this agent, which has not recorded its name yet. Its host is the newest, unless it only has a new disk.
  return isDistinctHost(daemon) ? unremovedNodesOf(hostsOldestFirst) : [];
}

/**
 * Whether this host counts as different from earlier hosts with its worker name. A host without a certificate gets a
 * new node id with each new disk, so it is assumed to be the same host unless the earlier ones were removed.
 */
export function isDistinctHost({ database, credentials }: AgentFactsSource): boolean {
  if (credentials !== undefined) return true;
  const { worker } = database.owners.self;
  const earlierNodes = database.workers.nodesNamed(worker);
  return earlierNodes.length > 0 && areAllRemoved(database.orders.of(worker), earlierNodes);
}
