/**
 * Runs one round of the periodic check for members that are down. This file gathers the evidence. The replica then
 * records departures in the member table, and evicts the members that have been down for too long.
 */
import { coordinatorAmong, type NodeId, type Now } from "@patina/base";
import type { AgentComponents } from "./agent-components.js";
import type { Effect } from "./protocol.js";
import type { MembersSeen } from "./replica/eviction.js";
import type { ReplicaEffect } from "./replica/replica-effect.js";

/** Returns `questions`, which ask a peer which members it can reach, and the effects of updating the member table. */
export function runEvictionRound(
  components: AgentComponents,
  now: Now,
): { questions: readonly Effect[]; replicaEffects: readonly ReplicaEffect[] } {
  const { node: self, delivery, peers, streams, reachability, replica } = components;
  // A member that failure detection reports as up still counts as down if nobody has a connection to it. A large
  // cluster (`isRelayed`) skips this connection check, because its members do not all connect to each other.
  const membersToCheck = delivery.isRelayed ? [] : [...peers.up().keys()];
  const seen = observeMembers(components, membersToCheck, now);
  // Among this agent and its connected peers, only the member with the lowest id sends questions.
  const hasLowestId = coordinatorAmong(self, streams.reachable()) === self;
  const questions = hasLowestId ? reachability.ask(membersToCheck) : [];
  return { questions, replicaEffects: replica.updateMemberTable(seen, now) };
}

function observeMembers(components: AgentComponents, membersToCheck: readonly NodeId[], now: Now): MembersSeen {
  const { peers, reachability, freshnessMonitor } = components;
  const lastHeardMsByLiveMember = peers.lastHeardOfLive(now);
  // Presume that a member is down if this agent has no connection to it, and no peer has reported one so far.
  for (const node of reachability.unreached(membersToCheck)) lastHeardMsByLiveMember.delete(node);
  return {
    // The live members. Every other member is presumed down.
    heardOf: lastHeardMsByLiveMember,
    // Whether a member that is presumed down is certainly down. For a member outside `membersToCheck`, the presumption
    // came from failure detection, which is enough. For a member that failed the connection check, every peer must have
    // replied that it has no connection either.
    isGone: (node) => !membersToCheck.includes(node) || reachability.isUnreachedByAll(node),
    isMissed: (node) => peers.isMissed(node), // Still live, but suspected or disconnected.
    stateOf: (node) => peers.member(node)?.state,
    returned: freshnessMonitor.returnedMembers, // Seen running since their departure was recorded.
    isStale: freshnessMonitor.freshness.staleSinceMs !== undefined, // This agent's own data may be outdated.
  };
}
