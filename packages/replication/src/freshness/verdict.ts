/**
 * Turns the replication lag that `FreshnessMonitor` measures for each member into a verdict on the whole replica. A
 * member is late if some of its writes may be missing here. While only a minority is late, only their rows may be out
 * of date. The whole replica is stale if half of the cluster is late, or if a third member has changes that this agent
 * has failed to fetch.
 */
import type { NodeId } from "@patina/base";

/** How up to date a replica is. All times are on the monotonic clock. */
export interface Freshness {
  /** Set while the whole replica is stale. The replica has all changes from before this time. */
  readonly staleSinceMs: number | undefined;
  /** The late members, each with the time up to which this replica has all its writes. */
  readonly late: ReadonlyMap<NodeId, number>;
  /**
   * Late members from which nothing has arrived for a long time. Dead members count only while the replica is stale.
   */
  readonly stalled: readonly NodeId[];
  /**
   * Most members are running but stalled, or a third member has a stalled member's changes. The fault is then probably
   * on this agent's side.
   */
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

export function verdictOf(
  lateMembers: readonly LateMember[],
  { members, weight }: MemberCounts,
): Omit<Freshness, "stuck" | "isUneven"> {
  const weightOfOne = ({ kind }: LateMember): number => {
    // The weight of the asked members already represents those that this agent is only told about.
    if (kind === "told") return 0;
    return kind === "asked" ? weight : 1;
  };
  const weightOf = (late: readonly LateMember[]): number => late.reduce((sum, member) => sum + weightOfOne(member), 0);
  // Exactly half is enough, because that half may still be writing behind a network partition. This does not apply if
  // one of its processes has exited.
  const excessOverHalf = weightOf(lateMembers) * 2 - members;
  const isMajorityLate = excessOverHalf > 0;
  const mayBeEvenSplit = excessOverHalf === 0 && lateMembers.every(({ kind }) => kind !== "ended");
  const causesOfStaleness = isMajorityLate || mayBeEvenSplit ? lateMembers : lateMembers.filter((it) => it.isOffered);
  const isStale = causesOfStaleness.length > 0;
  const stalled = lateMembers.filter(({ kind, isStalled }) => {
    if (!isStalled || kind === "told") return false;
    // Silence is expected from a member that is down, so it is reported only if the replica is stale.
    const isDown = kind === "silent" || kind === "ended";
    return isDown ? isStale : true;
  });
  const stalledButRunning = stalled.filter(({ kind }) => kind === "asked");
  return {
    staleSinceMs: isStale ? Math.min(...causesOfStaleness.map(({ currentAtMs }) => currentAtMs)) : undefined,
    late: new Map(lateMembers.map(({ node, currentAtMs }) => [node, currentAtMs])),
    stalled: stalled.map(({ node }) => node),
    isStuck: weightOf(stalledButRunning) * 2 > members || stalled.some(({ isOffered }) => isOffered),
  };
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
