/**
 * Periodically tells the replica which members an agent can see. From that, the replica records departures in the
 * member table, and evicts members that have been down for too long.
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
  // A member that failure detection calls alive must also have a stream (a connection) to some member. A large cluster
  // (`isRelayed`) skips that check, because none of its members has streams to all others.
  const membersToCheck = delivery.isRelayed ? [] : [...peers.up().keys()];
  const seen = observeMembers(components, membersToCheck, now);
  // Only the connected member with the lowest id asks the others which members they can reach.
  const hasLowestId = coordinatorAmong(self, streams.reachable()) === self;
  const questions = hasLowestId ? reachability.ask(membersToCheck) : [];
  return { questions, replicaEffects: replica.updateMemberTable(seen, now) };
}

function observeMembers(components: AgentComponents, membersToCheck: readonly NodeId[], now: Now): MembersSeen {
  const { peers, reachability, freshnessMonitor } = components;
  const lastHeardMsByLiveMember = peers.lastHeardOfLive(now);
  // A member does not count as live if neither this agent nor any peer that has responded can reach it.
  for (const node of reachability.unreached(membersToCheck)) lastHeardMsByLiveMember.delete(node);
  return {
    heardOf: lastHeardMsByLiveMember,
    // The replica asks this only about a member that is missing from `heardOf`, to confirm that it is down. If its
    // streams were not checked, failure detection has decided that. Otherwise, every peer must have failed to reach it.
    isGone: (node) => !membersToCheck.includes(node) || reachability.isUnreachedByAll(node),
    isMissed: (node) => peers.isMissed(node), // Still live, but suspected or disconnected.
    stateOf: (node) => peers.member(node)?.state,
    returned: freshnessMonitor.returnedMembers, // Seen running since their departure was recorded.
    isStale: freshnessMonitor.freshness.staleSinceMs !== undefined, // This agent's own data may be outdated.
  };
}
