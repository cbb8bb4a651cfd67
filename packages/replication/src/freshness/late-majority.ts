/**
 * Decides whether most of the cluster's members are late. A member is late if its writes are overdue at this agent. If
 * most members are late, the fault is probably on this agent's side.
 */

export interface MemberContact {
  /**
   * How this agent knows about the late member:
   * - `asked`: the member is running, and this agent asks it directly.
   * - `told`: the member is running but not connected to this agent, and a peer has reported it as late.
   * - `silent`: failure detection reports the member as dead or suspect. It may be running behind a partition.
   * - `ended`: the member is down, and either its process has exited or this agent has never heard from it.
   */
  readonly kind: "asked" | "told" | "silent" | "ended";
}

export interface MemberCounts {
  /** The number of members that count towards a majority, including this agent. */
  readonly members: number;
  /**
   * How many members each `asked` member stands for. This is 1, except in a large cluster, where the agent asks only a
   * sample of the running members.
   */
  readonly weight: number;
}

/** Whether so many members are late that the cluster may be working without this agent. */
export function mayBeCutOff(lateMembers: readonly MemberContact[], { members, weight }: MemberCounts): boolean {
  const lateCount = estimateClusterWide(lateMembers, weight);
  if (lateCount > members / 2) return true;
  // Exactly half is enough: if two of four members are late, those two may still be writing behind a partition. But if
  // either of the two has exited, at most one is running on the other side, and this agent's side is the larger.
  return lateCount === members / 2 && lateMembers.every(({ kind }) => kind !== "ended");
}

/** Whether the members that are both late and running make up more than half of the cluster. */
export function isRunningMajority(lateMembers: readonly MemberContact[], { members, weight }: MemberCounts): boolean {
  // `told` members are running too, but the weight of the `asked` members already covers them.
  const askedMembers = lateMembers.filter(({ kind }) => kind === "asked");
  return estimateClusterWide(askedMembers, weight) > members / 2;
}

/** Estimates the number of late members in the whole cluster. */
function estimateClusterWide(lateMembers: readonly MemberContact[], membersPerAsked: number): number {
  let count = 0;
  for (const { kind } of lateMembers) {
    // The `asked` members are a sample of all running members, so adding a `told` member would count it twice.
    if (kind === "told") continue;
    // Members that are down are not sampled, so each counts once.
    count += kind === "asked" ? membersPerAsked : 1;
  }
  return count;
}
