/**
 * Periodically tells the replica which members an agent can see. From that, the replica records departures in the
 * member table, and evicts members that have been down for too long.
 *
 * A member that failure detection calls alive still counts as down if nobody has a stream (a connection) to it. A large
 * cluster (`isRelayed`) skips that rule, because none of its members has streams to all others.
 */
import { coordinatorAmong, type NodeId, type Now } from "@patina/base";
import type { AgentComponents } from "./agent-components.js";
import type { Effect } from "./protocol.js";
import type { MembersSeen } from "./replica/eviction.js";
import type { ReplicaEffect } from "./replica/replica-effect.js";

export function runEvictionRound(
  components: AgentComponents,
  now: Now,
): { questions: readonly Effect[]; replicaEffects: readonly ReplicaEffect[] } {
  const { node: self, delivery, peers, streams, reachability, replica } = components;
  const membersToReach = delivery.isRelayed ? [] : [...peers.up().keys()];
  const seen = observeMembers(components, membersToReach, now);
  // Only the connected member with the lowest id asks the others which members they can reach.
  const hasLowestId = coordinatorAmong(self, streams.reachable()) === self;
  const questions = hasLowestId ? reachability.ask(membersToReach) : [];
  return { questions, replicaEffects: replica.updateMemberTable(seen, now) };
}

function observeMembers(components: AgentComponents, membersToReach: readonly NodeId[], now: Now): MembersSeen {
  const { peers, reachability, freshnessMonitor } = components;
  const lastHeardMsByLiveMember = peers.lastHeardOfLive(now);
  // A member does not count as live if neither this agent nor any peer that has responded can reach it.
  for (const node of reachability.unreached(membersToReach)) lastHeardMsByLiveMember.delete(node);
  return {
    heardOf: lastHeardMsByLiveMember,
    // Such a member is still spared until every peer has responded, because one of them may reach it.
    isGone: (node) => !membersToReach.includes(node) || reachability.isUnreachedByAll(node),
    isMissed: (node) => peers.isMissed(node), // Suspected, or disconnected.
    stateOf: (node) => peers.member(node)?.state,
    returned: freshnessMonitor.returnedMembers, // Seen running since their departure was recorded.
    isStale: freshnessMonitor.freshness.staleSinceMs !== undefined,
  };
}
