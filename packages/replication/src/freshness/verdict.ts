/**
 * Decides whether an agent's whole replica is out of date (stale), given the members whose writes may be missing from
 * it (the late members). If one member of five is late, only that member's rows are in doubt. If three are late, this
 * agent may be on the small side of a network partition, so its replica is stale.
 */
import type { NodeId } from "@patina/base";

/** How up to date a replica is. All times are on the monotonic clock. */
export interface Freshness {
  /** Set while the whole replica is stale. The replica has all changes from before this time. */
  readonly staleSinceMs: number | undefined;
  /** The late members, each with the time up to which this replica has all its writes. */
  readonly late: ReadonlyMap<NodeId, number>;
  /** The late members from which nothing has arrived for a long time. */
  readonly stalled: readonly NodeId[];
  /** This agent is unable to catch up, and the fault is probably on its own side. */
  readonly isStuck: boolean;
  /** The other members that report being stuck. */
  readonly stuck: readonly NodeId[];
  /** Some member is late here, or reports that its own replica is stale. */
  readonly isUneven: boolean;
}

export const FRESH: Freshness = {
  staleSinceMs: undefined,
  late: new Map(),
  stalled: [],
  isStuck: false,
  stuck: [],
  isUneven: false,
};

export interface LateMember {
  readonly node: NodeId;
  /** The time up to which this replica has all the member's writes. */
  readonly currentAtMs: number;
  /**
   * What is known about the member:
   * - `asked`: it is running, and this agent asked it directly.
   * - `told`: it is running, but this agent has no stream to it, and a peer reported it as late.
   * - `silent`: it is dead or suspected.
   * - `ended`: it is not alive, and either its process has exited or this agent has never heard from it.
   */
  readonly kind: "asked" | "told" | "silent" | "ended";
  /** A third member has the changes that are missing here. */
  readonly isOffered: boolean;
  /** Nothing has arrived from the member for a long time. */
  readonly isStalled: boolean;
}

export interface MemberCounts {
  /** The number of members that count towards a majority, including this one. */
  readonly members: number;
  /**
   * How many members each asked member represents. It is 1 unless the cluster is so large that only a sample is asked.
   */
  readonly weight: number;
}

/** Returns all of `Freshness` except the two fields that depend on what other members say about their own replicas. */
export function verdictOf(
  lateMembers: readonly LateMember[],
  counts: MemberCounts,
): Omit<Freshness, "stuck" | "isUneven"> {
  // Even without a partition, the replica is stale if it has failed to fetch changes that a third member has.
  const causesOfStaleness = mayBeCutOff(lateMembers, counts) ? lateMembers : lateMembers.filter((it) => it.isOffered);
  const isStale = causesOfStaleness.length > 0;
  const stalled = lateMembers.filter((member) => member.isStalled && isStallReported(member, isStale));
  return {
    staleSinceMs: isStale ? Math.min(...causesOfStaleness.map(({ currentAtMs }) => currentAtMs)) : undefined,
    late: new Map(lateMembers.map(({ node, currentAtMs }) => [node, currentAtMs])),
    stalled: stalled.map(({ node }) => node),
    isStuck: isOwnFault(stalled, counts),
  };
}

/** Whether so many members are late that the cluster may be working without this agent. */
function mayBeCutOff(lateMembers: readonly LateMember[], { members, weight }: MemberCounts): boolean {
  const lateCount = estimateClusterWide(lateMembers, weight);
  if (lateCount > members / 2) return true;
  // Exactly half is enough, because that half may still be writing behind a network partition. This does not apply if
  // one of its processes has exited.
  return lateCount === members / 2 && lateMembers.every(({ kind }) => kind !== "ended");
}

function isStallReported({ kind }: LateMember, isReplicaStale: boolean): boolean {
  // Silence is expected from a member that is down, so it is reported only if the replica is stale.
  if (kind === "silent" || kind === "ended") return isReplicaStale;
  // A running member is reported only if this agent has measured it directly.
  return kind === "asked";
}

/** This agent is probably at fault if a third member did get the changes, or if most members run but seem stalled. */
function isOwnFault(stalled: readonly LateMember[], { members, weight }: MemberCounts): boolean {
  if (stalled.some(({ isOffered }) => isOffered)) return true;
  const running = stalled.filter(({ kind }) => kind === "asked");
  return estimateClusterWide(running, weight) > members / 2;
}

/** Scales a sample up to the cluster. If one member in ten is asked, for example, each asked member counts as ten. */
function estimateClusterWide(lateMembers: readonly LateMember[], membersPerAsked: number): number {
  let count = 0;
  for (const { kind } of lateMembers) {
    if (kind === "told") continue; // The asked members already stand for those that this agent has no stream to.
    count += kind === "asked" ? membersPerAsked : 1;
  }
  return count;
}

/**
 * Listeners compute ages from the last published time. A lagging replica publishes a new time after this much progress.
 */
const REPUBLISH_AFTER_MS = 5000;

/** Whether freshness has changed enough to be worth notifying everything that depends on it. */
export function isSignificantChange(before: Freshness, after: Freshness): boolean {
  const hasMoved = (from: number | undefined, to: number | undefined): boolean => {
    if (from === undefined || to === undefined) return from !== to;
    // A step backwards always counts, because listeners would otherwise understate the age.
    return to < from || to - from > REPUBLISH_AFTER_MS;
  };
  return (
    hasMoved(before.staleSinceMs, after.staleSinceMs) ||
    before.late.size !== after.late.size ||
    [...after.late].some(([node, atMs]) => hasMoved(before.late.get(node), atMs)) ||
    before.isStuck !== after.isStuck ||
    before.isUneven !== after.isUneven ||
    before.stalled.join() !== after.stalled.join() ||
    before.stuck.join() !== after.stuck.join()
  );
}
