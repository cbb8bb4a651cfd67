/**
 * When a host dies, another member records that in the replicated member table. There is no leader to do so, and every
 * member therefore asks three questions:
 *
 * - Which members of the table are not responding? (`takeRollCall`)
 * - Is it up to this member to write the record? (`isOurTurn`)
 * - Is this member in touch with the majority, rather than cut off itself? (`hasHeardMajoritySince`)
 */
import { type NodeId, originNode } from "@patina/base";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";

/** The live members, each with the monotonic time at which it was last heard from. */
type LastHeard = ReadonlyMap<NodeId, number>;

interface Liveness {
  readonly heardOf: LastHeard;
  /** Whether a member that still counts as live is suspected of having failed, or has had its connections closed. */
  readonly isSuspectOrDisconnected: (node: NodeId) => boolean;
  /** Members that are running again, although the table still lists them as departed. */
  readonly returned?: readonly NodeId[];
}

export interface RollCall {
  readonly self: NodeId;
  /** The members that count towards a majority. */
  readonly voters: readonly NodeId[];
  readonly isSmallCluster: boolean;
  readonly down: ReadonlySet<NodeId>;
  /** The members that are down, plus, in a small cluster only, those that are suspected or disconnected. */
  readonly downOrSuspected: ReadonlySet<NodeId>;
  /** How many responding members have a lower id than this one, and so get their turn to write a record first. */
  readonly lowerIdCount: number;
}

export function takeRollCall({ members, origin }: DatabasePort, config: AgentConfig, liveness: Liveness): RollCall {
  const self = originNode(origin);
  const { heardOf: live, isSuspectOrDisconnected, returned = [] } = liveness;
  const voters = [...new Set([...members.voters(), ...returned])];
  // Unlike the voters, the roster includes the members that are listed as departed.
  const others = members.roster().filter((node) => node !== self);
  const isSmallCluster = voters.length <= config.gossip.directMembersMax;
  const isDown = (node: NodeId): boolean => !live.has(node);
  // A large cluster ignores suspicions. Suppose that a network partition has just begun. This member soon suspects its
  // direct peers on the other side, but knows the other members there only through gossip, so they still look alive.
  // Even on the smaller side, it would count a majority, and record the suspects as dead.
  const isDownOrSuspected = (node: NodeId): boolean =>
    isDown(node) || (isSmallCluster && isSuspectOrDisconnected(node));
  return {
    self,
    voters,
    isSmallCluster,
    down: new Set(others.filter(isDown)),
    downOrSuspected: new Set(others.filter(isDownOrSuspected)),
    lowerIdCount: [...live.keys()].filter((node) => node < self && !isDownOrSuspected(node)).length,
  };
}

/** How many sync intervals a member gets to record a missing node, before the member with the next id may do so. */
const ROUNDS_PER_TURN = 2;

/**
 * Whether it is this member's turn to record a missing node. The member with the lowest id goes first. If that member
 * has only just joined, it may not know the node. In a small cluster, the others therefore follow in the order of their
 * ids: the second after two sync intervals, the third after four, and so on.
 */
export function isOurTurn(rollCall: RollCall, missingForMs: number, config: AgentConfig): boolean {
  if (rollCall.lowerIdCount === 0) return true;
  const waitMs = rollCall.lowerIdCount * ROUNDS_PER_TURN * config.gossip.syncIntervalMaxMs;
  return rollCall.isSmallCluster && missingForMs >= waitMs;
}

/**
 * Whether most voters have been heard from since `sinceMs`, when a node went missing. Earlier contact proves nothing,
 * because a partition that cut off the node may also have cut off members that still look alive.
 */
export function hasHeardMajoritySince(sinceMs: number, { voters, self }: RollCall, heardOf: LastHeard): boolean {
  const votersHeardSince = voters.filter((it) => it === self || (heardOf.get(it) ?? -Infinity) > sinceMs);
  return votersHeardSince.length > voters.length / 2;
}
