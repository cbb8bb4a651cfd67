/**
 * Periodically tells the replica which members an agent can see. From that, the replica records departures in the
 * member table, and evicts members that have been down for too long.
 */
import { coordinatorAmong, type NodeId, type Now } from "@patina/base";
import type { AgentComponents } from "./agent-components.js";
import type { Effect } from "./protocol.js";
import type { MembersSeen } from "./replica/eviction.js";
import type { ReplicaEffect } from "./replica/replica-effect.js";

/** Returns the questions to send to peers ("Can you reach these members?"), and the effects of the table's update. */
export function runEvictionRound(
  components: AgentComponents,
  now: Now,
): { questions: readonly Effect[]; replicaEffects: readonly ReplicaEffect[] } {
  const { node: self, delivery, peers, streams, reachability, replica } = components;
  // A member can be down in two ways: failure detection says so, or it seems to be up but nobody is connected to it.
  // A large cluster (`isRelayed`) skips the second check, because none of its members connects to all others.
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
  // Presume that a member is down if this agent has no connection to it, and no peer has reported one so far.
  for (const node of reachability.unreached(membersToCheck)) lastHeardMsByLiveMember.delete(node);
  return {
    heardOf: lastHeardMsByLiveMember,
    // Confirms that a member which is missing from `heardOf` is really down:
    // - If it is not in `membersToCheck`, failure detection has declared it down, which is enough.
    // - Otherwise it was only presumed down above, so every peer must have replied that it has no connection either.
    isGone: (node) => !membersToCheck.includes(node) || reachability.isUnreachedByAll(node),
    isMissed: (node) => peers.isMissed(node), // Still live, but suspected or disconnected.
    stateOf: (node) => peers.member(node)?.state,
    returned: freshnessMonitor.returnedMembers, // Seen running since their departure was recorded.
    isStale: freshnessMonitor.freshness.staleSinceMs !== undefined, // This agent's own data may be outdated.
  };
}
