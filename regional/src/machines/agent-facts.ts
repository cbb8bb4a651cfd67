/**
 * Gathers what gossip and the replicated records say about the region's agents. Nothing is decided here:
 * `WorkerLiveness` judges from these facts which hosts are down.
 */
import { hlcToMs, isUpFor } from "@patina/base";
import { type AgentSeen, areAllRemoved, isInTransfer, removedNodes, replacedNodes } from "@patina/endpoints";
import type { HostAgent } from "./host-agent.ts";

export type AgentFactsSource = Pick<
  HostAgent,
  | "addressesAtLastStop"
  | "credentials"
  | "deadAtLastStop"
  | "hasCaughtUpWith"
  | "isContested"
  | "members"
  | "nodeId"
  | "database"
>;

/** The agents that one refresh covers. */
export interface AgentSelection {
  /** The node ids of the current members, including this agent. */
  readonly roster: ReadonlySet<string>;
  readonly workers: ReadonlySet<string>;
  /** The names that renamed nodes had before. */
  readonly formerNames: readonly { readonly node: string; readonly worker: string }[];
}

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
  ownAddress: string,
): AgentFacts {
  const { database, nodeId } = daemon;
  const { members, orders } = database;
  const ownWorker = database.owners.self.worker;
  const workerByNode = new Map<string, string>();
  for (const worker of workers) for (const node of database.workers.nodesNamed(worker)) workerByNode.set(node, worker);
  const replaced = replacedNodes(workerByNode, (worker) => orders.of(worker));
  const inGossip = new Map(daemon.members().map((member) => [member.nodeId, member]));
  const sinceRestoreMs = msSinceRestore(daemon, wallMs);

  const describe = (node: string): AgentSeen => {
    const isSelf = node === nodeId;
    const state = isSelf ? "alive" : inGossip.get(node)?.state;
    // Unlike the gossip state, this record survives restarts.
    const departure = members.departure(node);
    // A restore has dropped the node from the roster, but nobody has evicted it.
    const isExpectedBack = members.wasAbsentAtRestore(node) && !members.isNodeEvicted(node);

    // Normally these two are the same. A replaced node still claims `iad-2`, but its successor is that worker now.
    const claimedName = isSelf ? ownWorker : workerByNode.get(node);
    const worker = replaced.has(node) ? undefined : workerByNode.get(node);
    const competesForName = claimedName !== undefined && isUpFor("work", state);
    return {
      node,
      worker,
      state,
      address: isSelf ? ownAddress : (inGossip.get(node)?.address ?? daemon.addressesAtLastStop.get(node)),
      departure: departure && { how: departure.how, agoMs: wallMs - hlcToMs(departure.hlc) },
      wasDead: daemon.deadAtLastStop.has(node),
      awaitedForMs: isExpectedBack ? sinceRestoreMs : undefined,
      isBehind: !isSelf && !daemon.hasCaughtUpWith(node),
      isContested: isSelf && daemon.isContested,
      isEnlisted: roster.has(node),
      isRemoved: claimedName !== undefined && removedNodes(orders.of(claimedName)).includes(node),
      isInTransfer: worker !== undefined && isInTransfer(orders.of(worker), node, wallMs),
      isUnnamed: isSelf && workerByNode.get(node) !== ownWorker,
      hasObserversName: claimedName === ownWorker,
      // Older hosts matter only in a name conflict, so they are looked up only for a live node.
      olderNodes: competesForName ? olderNodesOf(daemon, node, claimedName) : [],
    };
  };

  const nodes = new Set([...roster, ...workerByNode.keys()]);
  const currentAgents = [...nodes].map(describe);
  return {
    agents: [...currentAgents, ...formerNames.map(agentForFormerName)],
    isSelfReplaced: replaced.has(nodeId) && workerByNode.get(nodeId) === ownWorker,
    memberCount: Math.max(roster.size, inGossip.size),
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

/** The nodes of the hosts that got the worker name before `node`, except removed ones. */
export function olderNodesOf(daemon: AgentFactsSource, node: string, worker: string): string[] {
  const { database } = daemon;
  const isOnlyNodeWithName = database.workers.nodesNamed(worker).every((it) => it === node);
  if (isOnlyNodeWithName) return [];

  const hostsOldestFirst = database.workerRows.hosts(worker);
  let position = hostsOldestFirst.findIndex(({ nodes }) => nodes.includes(node));
  if (position === -1) {
    // The node is this agent, which has not recorded its name yet. If its host is a new one, all the others are older.
    if (!isDistinctHost(daemon)) return [];
    position = hostsOldestFirst.length;
  }
  const olderNodes = hostsOldestFirst.slice(0, position).flatMap(({ nodes }) => nodes);
  const removed = removedNodes(database.orders.of(worker));
  return olderNodes.filter((it) => !removed.includes(it));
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
