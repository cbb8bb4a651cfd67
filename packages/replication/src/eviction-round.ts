/**
 * Periodically gathers the evidence from which an agent decides that another member is down. The replica then records
 * that in the member table, and eventually evicts the member. A member can be down in two ways:
 *
 * - It has stopped responding to the failure detector's probes.
 * - It responds to probes, but nobody can connect to it, for example because its certificate has expired. A failed
 *   connection may also be this agent's own fault, so its peers must confirm that they have no connection either.
 */
import { coordinatorAmong, type NodeId, type Now } from "@patina/base";
import type { AgentComponents } from "./agent-components.ts";
import type { Effect } from "./protocol.ts";
import type { MembersSeen } from "./replica/eviction.ts";
import type { ReplicaEffect } from "./replica/replica-effect.ts";

/** Returns `questions`, which ask a peer which members it can reach, and the effects of updating the member table. */
export function runEvictionRound(
  components: AgentComponents,
  now: Now,
): { questions: readonly Effect[]; replicaEffects: readonly ReplicaEffect[] } {
  const { node: self, delivery, peers, streams, reachability, replica } = components;
  // In a large cluster, members do not all connect to each other, so a missing connection means nothing.
  const expectedPeers = delivery.isLargeCluster ? [] : [...peers.up().keys()];
  const seen = observeMembers(components, expectedPeers, now);
  // Among this agent and its connected peers, only the member with the lowest id sends questions.
  const hasLowestId = coordinatorAmong(self, streams.reachable()) === self;
  const questions = hasLowestId ? reachability.ask(expectedPeers) : [];
  return { questions, replicaEffects: replica.updateMemberTable(seen, now) };
}

function observeMembers(components: AgentComponents, expectedPeers: readonly NodeId[], now: Now): MembersSeen {
  const { peers, reachability, freshnessMonitor } = components;
  const lastHeardMsByLiveMember = peers.lastHeardOfLive(now);
  // Presume that a member is down if this agent has no connection to it, and no peer has reported one so far.
  for (const node of reachability.unreached(expectedPeers)) lastHeardMsByLiveMember.delete(node);
  return {
    // The live members. Every other member is presumed down.
    heardOf: lastHeardMsByLiveMember,
    // Confirms the presumption. Failed probes need no confirmation, but a missing connection needs that of every peer.
    isConfirmedDown: (node) => !expectedPeers.includes(node) || reachability.isUnreachedByAll(node),
    isSuspectOrDisconnected: (node) => peers.isSuspectOrDisconnected(node),
    stateOf: (node) => peers.member(node)?.state,
    returned: freshnessMonitor.returnedMembers, // Seen running since their departure was recorded.
    isStale: freshnessMonitor.freshness.staleSinceMs !== undefined, // This agent's own data may be outdated.
  };
}
