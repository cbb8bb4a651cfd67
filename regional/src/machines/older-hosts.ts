/**
 * Several hosts may use a worker name such as `iad-2` in succession, and a newer host has to wait while an older one
 * holds the name. This file finds the older hosts. A host is identified by the node ids that its agent has had.
 */
import { areAllRemoved, removedNodes } from "@patina/endpoints";
import type { HostAgent } from "./host-agent.js";

type ThisAgent = Pick<HostAgent, "credentials" | "database">;

/** The nodes of the hosts that got the worker name before `node`, except removed ones. */
export function olderNodesOf(thisAgent: ThisAgent, node: string, worker: string): string[] {
  const { database } = thisAgent;
  const isOnlyNodeWithName = database.workers.nodesNamed(worker).every((it) => it === node);
  if (isOnlyNodeWithName) return [];

  const hostsOldestFirst = database.workerRows.hosts(worker);
  let position = hostsOldestFirst.findIndex(({ nodes }) => nodes.includes(node));
  if (position === -1) {
    // The node is this agent, which has not recorded its name yet. If its host is a new one, all the others are older.
    if (!isDistinctHost(thisAgent)) return [];
    position = hostsOldestFirst.length;
  }
  const olderNodes = hostsOldestFirst.slice(0, position).flatMap(({ nodes }) => nodes);
  const administrativeRecords = database.orders.of(worker);
  const removed = removedNodes(administrativeRecords);
  return olderNodes.filter((it) => !removed.includes(it));
}

/**
 * Whether this host counts as different from earlier hosts with its worker name. A host without a certificate gets a
 * new node id with each new disk, so it is assumed to be the same host unless the earlier ones were removed.
 */
export function isDistinctHost({ database, credentials }: ThisAgent): boolean {
  if (credentials !== undefined) return true;
  const { worker } = database.owners.self;
  const earlierNodes = database.workers.nodesNamed(worker);
  return earlierNodes.length > 0 && areAllRemoved(database.orders.of(worker), earlierNodes);
}
