/**
 * Collects the facts about one agent (a node) from which its host is later judged to be up or down. They come from
 * gossip, from the region's member records, and from "orders": the administrative records about a worker name such as
 * `iad-2`. Nothing is decided here.
 */
import { hlcToMs, isUpFor } from "@patina/base";
import { type AgentSeen, isInTransfer, removedNodes } from "@patina/endpoints";
import type { HostAgent } from "./host-agent.js";
import { olderNodesOf } from "./older-hosts.js";

type ThisAgent = Pick<
  HostAgent,
  "credentials" | "deadAtLastStop" | "hasCaughtUpWith" | "isContested" | "nodeId" | "database"
>;

/** What is read once for all agents. */
interface RegionFacts {
  /** The current members. */
  readonly roster: ReadonlySet<string>;
  /** The worker name that the region has recorded for each node. */
  readonly workerByNode: ReadonlyMap<string, string>;
  /** The removed nodes whose name a new host has taken. They no longer represent any worker. */
  readonly replaced: ReadonlySet<string>;
  readonly gossipStates: ReadonlyMap<string, AgentSeen["state"]>;
  /** This agent's worker name, which it knows even before the region has recorded it. */
  readonly ownWorker: string;
  /** The time since the region resumed after a restore from a backup. */
  readonly sinceRestoreMs: number | undefined;
  readonly wallMs: number;
}

export function describeAgent(thisAgent: ThisAgent, node: string, region: RegionFacts): AgentSeen {
  const { members, orders } = thisAgent.database;
  const { workerByNode, ownWorker, wallMs } = region;
  const isSelf = node === thisAgent.nodeId;
  const state = isSelf ? "alive" : region.gossipStates.get(node);
  // The region's record that the node left or died. Unlike the gossip state, it survives restarts.
  const departure = members.departure(node);
  // A restore has dropped the node from the roster, but nobody has evicted it.
  const isExpectedBack = members.wasAbsentAtRestore(node) && !members.isNodeEvicted(node);

  // Normally these two are the same. A replaced node still claims `iad-2`, but its successor is that worker now.
  const claimedName = isSelf ? ownWorker : workerByNode.get(node);
  const worker = region.replaced.has(node) ? undefined : workerByNode.get(node);
  // `isUpFor("work")` is true only for a node that is alive, and not for a suspect node.
  const competesForName = claimedName !== undefined && isUpFor("work", state);
  return {
    node,
    worker,
    state,
    departure: departure && { how: departure.how, agoMs: wallMs - hlcToMs(departure.hlc) },
    wasDead: thisAgent.deadAtLastStop.has(node),
    awaitedForMs: isExpectedBack ? region.sinceRestoreMs : undefined,
    // This replica may lack changes that the node made while it was away.
    isBehind: !isSelf && !thisAgent.hasCaughtUpWith(node),
    isContested: isSelf && thisAgent.isContested,
    isEnlisted: region.roster.has(node),
    isRemoved: claimedName !== undefined && removedNodes(orders.of(claimedName)).includes(node),
    // An operator is moving the host to another region.
    isInTransfer: worker !== undefined && isInTransfer(orders.of(worker), node, wallMs),
    // The region has not recorded this agent's name yet.
    isUnnamed: isSelf && workerByNode.get(node) !== ownWorker,
    // The hosts that got the same name earlier. They are looked up only for a live node, to detect a name conflict.
    olderNodes: competesForName ? olderNodesOf(thisAgent, node, claimedName) : [],
  };
}
