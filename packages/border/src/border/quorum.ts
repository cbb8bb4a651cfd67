/** How much of its region a border sees. A member counts until it is evicted, whether it runs or not. */
import type { NodeId } from "@patina/base";

/** True if at least half of the region's members are among `seen`. Two halves may both publish. */
export function seesHalf(enlisted: readonly NodeId[], seen: ReadonlySet<NodeId>): boolean {
  return unseen(enlisted, seen) * 2 <= enlisted.length;
}

/** True if more than half are: no other part of the region can say the same. */
export function seesMost(enlisted: readonly NodeId[], seen: ReadonlySet<NodeId>): boolean {
  const missing = unseen(enlisted, seen);
  return missing === 0 || missing * 2 < enlisted.length;
}

function unseen(enlisted: readonly NodeId[], seen: ReadonlySet<NodeId>): number {
  return enlisted.filter((node) => !seen.has(node)).length;
}
