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
import { isRunningMajority, mayBeCutOff, type MemberContact, type MemberCounts } from "./late-majority.js";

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
  /** The other members that report being stuck. */
  readonly stuck: readonly NodeId[];
  /** Whether any member is late here, or reports a stale replica. The global index may then lack some apps. */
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

export interface LateMember extends MemberContact {
  readonly node: NodeId;
  /** The time up to which this replica has all the member's writes. */
  readonly currentAtMs: number;
  /** Whether a third member has the writes that are missing here, so that this agent could have fetched them. */
  readonly isOffered: boolean;
  /** Whether nothing has arrived from the member for a long time. */
  readonly isStalled: boolean;
}

/** Returns the replica's freshness, without the two fields that depend on what other members report. */
export function verdictOf(
  lateMembers: readonly LateMember[],
  counts: MemberCounts,
): Omit<Freshness, "stuck" | "isUneven"> {
  // If so many members are late that this agent may be cut off, every late member makes the replica stale. Otherwise
  // only those count whose missing writes this agent could have fetched from a third member.
  const causesOfStaleness = mayBeCutOff(lateMembers, counts) ? lateMembers : lateMembers.filter((it) => it.isOffered);
  const isStale = causesOfStaleness.length > 0;
  const stalled = lateMembers.filter((member) => member.isStalled && isStallReported(member, isStale));
  // This agent is probably at fault if a stalled member's writes did reach a third member, or if most members are
  // running and yet stalled.
  const isStuck = stalled.some(({ isOffered }) => isOffered) || isRunningMajority(stalled, counts);
  return {
    staleSinceMs: isStale ? Math.min(...causesOfStaleness.map(({ currentAtMs }) => currentAtMs)) : undefined,
    late: new Map(lateMembers.map(({ node, currentAtMs }) => [node, currentAtMs])),
    stalled: stalled.map(({ node }) => node),
    isStuck,
  };
}

/** Whether a stalled member belongs in `Freshness.stalled`. */
function isStallReported({ kind }: LateMember, isReplicaStale: boolean): boolean {
  const isDown = kind === "silent" || kind === "ended"; // It is unreachable, or has exited.
  // A running member counts as stalled only if this agent has asked it, and not if a peer merely reported it as late.
  const isMeasuredDirectly = kind === "asked";
  // No progress is expected from a member that is down, so it is reported only if the replica is stale.
  return isDown ? isReplicaStale : isMeasuredDirectly;
}
