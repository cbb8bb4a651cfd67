/**
 * Judges an agent's whole replica from its lag behind each other member. There are two degrees of trouble:
 *
 *                     one member   the whole replica
 *   is behind         late         stale
 *   has no progress   stalled      stuck
 *
 * If one member of five is late, only that member's rows are in doubt. If three are late, this agent may be on the
 * small side of a network partition, so its replica is stale.
 */
import type { NodeId } from "@patina/base";
import { isRunningMajority, mayBeCutOff, type MemberContact, type MemberCounts } from "./late-majority.js";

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

export interface LateMember extends MemberContact {
  readonly node: NodeId;
  /** The time up to which this replica has all the member's writes. */
  readonly currentAtMs: number;
  /** A third member has the changes that are missing here. */
  readonly isOffered: boolean;
  /** Nothing has arrived from the member for a long time. */
  readonly isStalled: boolean;
}

/** Returns all of `Freshness` except the two fields that depend on what other members say about their own replicas. */
export function verdictOf(
  lateMembers: readonly LateMember[],
  counts: MemberCounts,
): Omit<Freshness, "stuck" | "isUneven"> {
  // If so many members are late that this agent may be cut off, they all make the replica stale. Otherwise, a late
  // member does so only if this agent could have fetched the missing changes from a third member.
  const causesOfStaleness = mayBeCutOff(lateMembers, counts) ? lateMembers : lateMembers.filter((it) => it.isOffered);
  const isStale = causesOfStaleness.length > 0;
  const stalled = lateMembers.filter((member) => member.isStalled && isStallReported(member, isStale));
  // This agent is probably at fault if a third member did get the changes, or if most members run but seem stalled.
  const isStuck = stalled.some(({ isOffered }) => isOffered) || isRunningMajority(stalled, counts);
  return {
    staleSinceMs: isStale ? Math.min(...causesOfStaleness.map(({ currentAtMs }) => currentAtMs)) : undefined,
    late: new Map(lateMembers.map(({ node, currentAtMs }) => [node, currentAtMs])),
    stalled: stalled.map(({ node }) => node),
    isStuck,
  };
}

function isStallReported({ kind }: LateMember, isReplicaStale: boolean): boolean {
  const isDown = kind === "silent" || kind === "ended"; // It is unreachable, or has exited.
  // A running member counts as stalled only if this agent has asked it, and not if a peer merely reported it as late.
  const isMeasuredDirectly = kind === "asked";
  // No progress is expected from a member that is down, so it is reported only if the replica is stale.
  return isDown ? isReplicaStale : isMeasuredDirectly;
}
