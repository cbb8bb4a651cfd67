/**
 * Majority checks for a region's publisher, which must not trust its own data too far during a network partition.
 * `voters` are the members on the roster that have no recorded departure, whether or not they are running. A member
 * therefore stops counting once its departure is recorded, even before it is evicted.
 */
import type { NodeId } from "@patina/base";

/** Whether at least half of the voters are among `seen`. After an even split, both halves qualify and may publish. */
export function seesHalf(voters: readonly NodeId[], seen: ReadonlySet<NodeId>): boolean {
  return countUnseen(voters, seen) * 2 <= voters.length;
}

/** Whether more than half of the voters are among `seen`, which only one side of a partition can claim. */
export function seesMost(voters: readonly NodeId[], seen: ReadonlySet<NodeId>): boolean {
  const missing = countUnseen(voters, seen);
  return missing === 0 || missing * 2 < voters.length;
}

function countUnseen(voters: readonly NodeId[], seen: ReadonlySet<NodeId>): number {
  return voters.filter((node) => !seen.has(node)).length;
}
