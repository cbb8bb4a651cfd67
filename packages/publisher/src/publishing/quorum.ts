/**
 * One agent of each region tells the global index which apps the region runs. If a network partition cuts that agent
 * off from most members, its data may be stale. These checks tell the agent whether it is on the larger side.
 *
 * `voters` are the region's members, running or not, except those whose departure has been recorded. `seen` are the
 * members that the agent can account for, including itself.
 */
import { isMajority, isMinority, type NodeId } from "@patina/base";

/** Whether at least half of the voters are among `seen`. After an even split, both halves qualify and may publish. */
export function seesHalf(voters: readonly NodeId[], seen: ReadonlySet<NodeId>): boolean {
  return !isMinority(countSeen(voters, seen), voters.length);
}

/** Whether more than half of the voters are among `seen`, which only one side of a partition can claim. */
export function seesMost(voters: readonly NodeId[], seen: ReadonlySet<NodeId>): boolean {
  return voters.length === 0 || isMajority(countSeen(voters, seen), voters.length);
}

function countSeen(voters: readonly NodeId[], seen: ReadonlySet<NodeId>): number {
  return voters.filter((node) => seen.has(node)).length;
}
