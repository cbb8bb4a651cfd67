/**
 * Judges an agent's whole replica from its lag behind each other member.
 *
 * - A member is "late" if its writes are overdue here, and "stalled" if they have also stopped arriving.
 * - The replica is "stale" if it is behind as a whole, and "stuck" if it is unable to catch up.
 *
 * If one member of five is late, and no other member has its writes either, only that member's rows are in doubt. If
 * another member does have them, this replica is stale. If three members are late, this agent may be on the small side
 * of a network partition, so its replica is stale too.
 */
import type { NodeId } from "@patina/base";

/**
 * Listeners compute ages from the last published time. A lagging replica publishes a new time after this much progress.
 */
const REPUBLISH_AFTER_MS = 5000;

/** How up to date a replica is. All times are on the monotonic clock. */
export interface Freshness {
  /** The time up to which a stale replica has all changes. Undefined if the replica is not stale. */
  readonly staleSinceMs: number | undefined;
  /** The late members, each with the time up to which this replica has all its writes. */
  readonly late: ReadonlyMap<NodeId, number>;
  /** The stalled members that this agent asks directly. A stale replica also lists stalled members that are down. */
  readonly stalled: readonly NodeId[];
  /** Whether this replica is unable to catch up, probably through a fault on its own side. */
  readonly isStuck: boolean;
  /** The other members that report being unfit to publish their region's apps. */
  readonly unfitToPublish: readonly NodeId[];
  /** Whether any member is late here, or reports a stale replica. The global index may then lack some apps. */
  readonly isUneven: boolean;
}

export const FRESH: Freshness = {
  staleSinceMs: undefined,
  late: new Map(),
  stalled: [],
  isStuck: false,
  unfitToPublish: [],
  isUneven: false,
};

export interface LateMember {
  readonly node: NodeId;
  /**
   * How this agent knows about the late member:
   * - `asked`: the member is running, and this agent asks it directly.
   * - `told`: the member is running but not connected to this agent, and a peer has reported it as late.
   * - `silent`: failure detection reports the member as dead or suspect. It may be running behind a partition.
   * - `ended`: the member is down, and either its process has exited or this agent has never heard from it.
   * - `owing`: the member has stopped, but writes that it had announced are missing here.
   */
  readonly kind: "asked" | "told" | "silent" | "ended" | "owing";
  /** The time up to which this replica has all the member's writes. */
  readonly currentAtMs: number;
  /** Whether a third member has the writes that are missing here, so that this agent could have fetched them. */
  readonly isOffered: boolean;
  /** Whether the member is running, and this process has just been paused, which explains the lag. */
  readonly wasMissedInPause?: boolean;
  /** Whether nothing has arrived from the member for a long time. */
  readonly isStalled: boolean;
}

interface MemberCounts {
  /** The number of members that count towards a majority, including this agent. */
  readonly members: number;
  /**
   * How many members each `asked` member stands for. This is 1, except in a large cluster, where the agent asks only a
   * sample of the running members.
   */
  readonly weight: number;
}

/** Returns the replica's freshness, without the two fields that depend on what other members report. */
export function verdictOf(
  lateMembers: readonly LateMember[],
  counts: MemberCounts,
): Omit<Freshness, "unfitToPublish" | "isUneven"> {
  // If so many members are late that this agent may be cut off, every late member makes the replica stale. Otherwise
  // only those count whose missing writes this agent could have fetched from a third member, or missed in a pause.
  const isOwnFault = (member: LateMember): boolean => member.isOffered || member.wasMissedInPause === true;
  const causesOfStaleness = mayBeCutOff(lateMembers, counts) ? lateMembers : lateMembers.filter(isOwnFault);
  const isStale = causesOfStaleness.length > 0;
  const stalled = lateMembers.filter((member) => member.isStalled && isStallReported(member, isStale));
  // This agent is probably at fault if a stalled member's writes did reach a third member, or if most members are
  // running and yet stalled. Stopped members do not count, so that the last running agent stays fit to publish.
  const isStuck =
    stalled.some(({ isOffered, kind }) => isOffered && kind !== "owing") || isRunningMajority(stalled, counts);
  return {
    staleSinceMs: isStale ? Math.min(...causesOfStaleness.map(({ currentAtMs }) => currentAtMs)) : undefined,
    late: new Map(lateMembers.map(({ node, currentAtMs }) => [node, currentAtMs])),
    stalled: stalled.map(({ node }) => node),
    isStuck,
  };
}

/** Whether a stalled member belongs in `Freshness.stalled`. */
function isStallReported({ kind }: LateMember, isReplicaStale: boolean): boolean {
  const isDown = kind === "silent" || kind === "ended" || kind === "owing";
  // A running member counts as stalled only if this agent has asked it, and not if a peer merely reported it as late.
  const isMeasuredDirectly = kind === "asked";
  // No progress is expected from a member that is down, so it is reported only if the replica is stale.
  return isDown ? isReplicaStale : isMeasuredDirectly;
}

/** Whether so many members are late that the cluster may be working without this agent. */
function mayBeCutOff(lateMembers: readonly LateMember[], { members, weight }: MemberCounts): boolean {
  const lateCount = estimateClusterWide(lateMembers, weight);
  if (lateCount > members / 2) return true;
  // Exactly half is enough: if two of four members are late, those two may still be writing behind a partition. But if
  // either of the two has exited, at most one is running on the other side, and this agent's side is the larger.
  return lateCount === members / 2 && lateMembers.every(({ kind }) => kind !== "ended");
}

/** Whether the members that are both late and running make up more than half of the cluster. */
function isRunningMajority(lateMembers: readonly LateMember[], { members, weight }: MemberCounts): boolean {
  // `told` members are running too, but the weight of the `asked` members already covers them.
  const askedMembers = lateMembers.filter(({ kind }) => kind === "asked");
  return estimateClusterWide(askedMembers, weight) > members / 2;
}

/** Estimates the number of late members in the whole cluster. */
function estimateClusterWide(lateMembers: readonly LateMember[], membersPerAsked: number): number {
  let count = 0;
  for (const { kind } of lateMembers) {
    // The `asked` members are a sample of all running members, so adding a `told` member would count it twice.
    if (kind === "told") continue;
    // Members that are down are not sampled, so each counts once.
    count += kind === "asked" ? membersPerAsked : 1;
  }
  return count;
}

/** Whether freshness has changed enough to be worth notifying everything that depends on it. */
export function isSignificantChange(before: Freshness, after: Freshness): boolean {
  const hasMoved = (from: number | undefined, to: number | undefined): boolean => {
    if (from === undefined || to === undefined) return from !== to;
    // A step backwards always counts, because listeners would otherwise understate the age.
    return to < from || to - from > REPUBLISH_AFTER_MS;
  };
  return (
    hasMoved(before.staleSinceMs, after.staleSinceMs) ||
    // `late` has the lagging members, each with the time up to which its writes have arrived.
    before.late.size !== after.late.size ||
    [...after.late].some(([node, atMs]) => hasMoved(before.late.get(node), atMs)) ||
    // Any change of a flag or of a list of members counts.
    before.isStuck !== after.isStuck ||
    before.isUneven !== after.isUneven ||
    before.stalled.join() !== after.stalled.join() ||
    before.unfitToPublish.join() !== after.unfitToPublish.join()
  );
}
