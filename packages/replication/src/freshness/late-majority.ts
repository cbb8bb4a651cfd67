/**
 * Judges whether the late members, whose writes are overdue at this agent, make up most of the cluster. If they do, the
 * problem is probably on this agent's side. A large cluster is only sampled, so the number has to be estimated.
 */

export interface MemberContact {
  /**
   * What is known about the member:
   * - `asked`: it is running, and this agent asked it directly.
   * - `told`: it is running, but this agent has no stream to it, and a peer reported it as late.
   * - `silent`: it is dead or suspected.
   * - `ended`: it is not alive, and either its process has exited or this agent has never heard from it.
   */
  readonly kind: "asked" | "told" | "silent" | "ended";
}

export interface MemberCounts {
  /** The number of members that count towards a majority, including this one. */
  readonly members: number;
  /**
   * How many members each asked member represents. It is 1 unless the cluster is so large that only a sample is asked.
   */
  readonly weight: number;
}

/** Whether so many members are late that the cluster may be working without this agent. */
export function mayBeCutOff(lateMembers: readonly MemberContact[], { members, weight }: MemberCounts): boolean {
  const lateCount = estimateClusterWide(lateMembers, weight);
  if (lateCount > members / 2) return true;
  // Exactly half is enough, because that half may still be writing behind a network partition. But if one of them has
  // exited, fewer than half are left on the other side.
  return lateCount === members / 2 && lateMembers.every(({ kind }) => kind !== "ended");
}

/** Whether more than half of the cluster is late although it is running. */
export function isRunningMajority(lateMembers: readonly MemberContact[], { members, weight }: MemberCounts): boolean {
  // The `told` members are running too, but scaling up the asked ones already accounts for them.
  const askedMembers = lateMembers.filter(({ kind }) => kind === "asked");
  return estimateClusterWide(askedMembers, weight) > members / 2;
}

/** Scales a sample up to the cluster. If one member in ten is asked, for example, each asked member counts as ten. */
function estimateClusterWide(lateMembers: readonly MemberContact[], membersPerAsked: number): number {
  let count = 0;
  for (const { kind } of lateMembers) {
    if (kind === "told") continue; // The asked members already stand for those that this agent has no stream to.
    count += kind === "asked" ? membersPerAsked : 1;
  }
  return count;
}
