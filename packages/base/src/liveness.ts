/**
 * Decides which members of a cluster count as up, and which of them coordinates. Gossip gives each member one of four
 * states, and whether a state is good enough depends on the purpose. For example, a member that has missed one probe is
 * `suspect`: it should get no new work, but it is probably still running, so its rows must not be deleted. Callers name
 * their purpose here instead of comparing states themselves.
 */
import type { NodeId } from "./ids.ts";

export type MemberState = "alive" | "suspect" | "dead" | "left";

const UP_STATES = {
  /** The member is responding, so it can be sent a request, be given a duty, or be counted as reachable. */
  work: ["alive"],
  /** The member may still be running, so it is waited for, and keeps its name and rows. Most suspicions prove false. */
  presence: ["alive", "suspect"],
  /**
   * The member is protected from eviction by an operator. A suspected member is not, because an eviction deletes no
   * rows, and a member that was running after all simply joins again.
   */
  eviction: ["alive"],
  /**
   * The member cannot be accepting writes behind a network partition, because it either responds or has stopped
   * cleanly.
   */
  completeness: ["alive", "left"],
} as const satisfies Record<string, readonly MemberState[]>;

/** `state` is undefined for a node that gossip has not heard of. Such a node is not up for any purpose. */
export function isUpFor(purpose: keyof typeof UP_STATES, state: string | undefined): boolean {
  const states: readonly (string | undefined)[] = UP_STATES[purpose];
  return states.includes(state);
}

/**
 * Chooses the agent that does work which a cluster needs only once, such as recording an outage: the responding member
 * with the lowest node id. There is no election, so each side of a network partition has its own coordinator. Work that
 * would be harmful on the smaller side must also check for a majority.
 */
export function coordinatorOf(self: NodeId, members: readonly { nodeId: NodeId; state: MemberState }[]): NodeId {
  const responding = members.filter(({ state }) => isUpFor("work", state));
  return coordinatorAmong(
    self,
    responding.map(({ nodeId }) => nodeId),
  );
}

/** Makes the same choice for a caller that knows by other means which peers respond, such as by their open streams. */
export function coordinatorAmong(self: NodeId, peers: readonly NodeId[]): NodeId {
  return peers.reduce((lowest, peer) => (peer < lowest ? peer : lowest), self);
}

/** More than half, which only one side of a partition can have. */
export function isMajority(count: number, total: number): boolean {
  return count * 2 > total;
}

/** Less than half. After an even split, neither side is a minority, and neither is a majority. */
export function isMinority(count: number, total: number): boolean {
  return count * 2 < total;
}
