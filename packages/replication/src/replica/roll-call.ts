/**
 * Compares the cluster's member table with the members that are responding. From the result, `Eviction` learns who is
 * missing, and whether this member is entitled to record that in the table.
 */
import { type NodeId, originNode } from "@patina/base";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";

/** The live members, each with the monotonic time at which it was last heard from. */
type LastHeard = ReadonlyMap<NodeId, number>;

interface Liveness {
  readonly heardOf: LastHeard;
  /** Whether a member that still counts as live is suspected of having failed, or has had its connections closed. */
  readonly isMissed: (node: NodeId) => boolean;
  /** Members that are running again, although the table still lists them as departed. */
  readonly returned?: readonly NodeId[];
}

export interface RollCall {
  readonly self: NodeId;
  /** The members that count towards a majority. */
  readonly voters: readonly NodeId[];
  readonly isSmallCluster: boolean;
  readonly down: ReadonlySet<NodeId>;
  readonly downOrSuspected: ReadonlySet<NodeId>;
  /** How many responding members have a lower id than this one, and so get their turn to write a record first. */
  readonly lowerIdCount: number;
}

export function takeRollCall({ members, origin }: DatabasePort, config: AgentConfig, liveness: Liveness): RollCall {
  const self = originNode(origin);
  const { heardOf: live, isMissed: isSuspected, returned = [] } = liveness;
  const voters = [...new Set([...members.voters(), ...returned])];
  // Unlike the voters, the roster includes the members that are listed as departed.
  const others = members.roster().filter((node) => node !== self);
  const isSmallCluster = voters.length <= config.gossip.directMembersMax;
  const isDown = (node: NodeId): boolean => !live.has(node);
  // Only a small cluster acts as early as on a suspicion. In a large one, most members are known only through gossip.
  // Early in a network partition they still look alive, so the smaller side could take itself for the majority.
  const isDownOrSuspected = (node: NodeId): boolean => isDown(node) || (isSmallCluster && isSuspected(node));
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
 * Normally, the member with the lowest id writes the record. It may be too new to have met the missing node, so in a
 * small cluster the others take turns after it: the second after two intervals, the third after four, and so on.
 */
export function isOurTurn(rollCall: RollCall, missingForMs: number, config: AgentConfig): boolean {
  if (rollCall.lowerIdCount === 0) return true;
  const waitMs = rollCall.lowerIdCount * ROUNDS_PER_TURN * config.gossip.syncIntervalMaxMs;
  return rollCall.isSmallCluster && missingForMs >= waitMs;
}

/**
 * A network partition cuts off many members at once, but they are detected one by one. Only the members that were heard
 * from after a node went missing therefore count towards the majority.
 */
export function hasHeardMajoritySince(sinceMs: number, { voters, self }: RollCall, heardOf: LastHeard): boolean {
  const votersHeardSince = voters.filter((it) => it === self || (heardOf.get(it) ?? -Infinity) > sinceMs);
  return votersHeardSince.length > voters.length / 2;
}
