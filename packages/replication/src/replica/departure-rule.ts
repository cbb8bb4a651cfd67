/**
 * Decides what to write to the member table about a node that has stopped responding: `left` if it stopped cleanly,
 * `dead` if it failed, or nothing yet. A node with either record no longer counts towards majorities.
 */
import type { MemberState } from "@patina/membership";
import type { Departure } from "../ports.js";

interface AbsentNode {
  /** The node's departure record in the member table, if it has one. */
  readonly currentRecord: Departure | undefined;
  /** Whether a departure has already been recorded during this absence, even if the record has since been removed. */
  readonly wasRecordedBefore: boolean;
  /** The node's state according to the failure detector. */
  readonly state: MemberState | undefined;
  readonly isSuspected: () => boolean;
  /** Whether this member would have heard from the node by now, if the node were running. */
  readonly hadTimeToBeHeard: () => boolean;
}

interface ClusterView {
  /** Whether this member has heard from a majority since the node went missing. */
  readonly hasMajority: boolean;
  readonly isSmall: boolean;
  readonly mayBePartitioned: boolean;
}

/** Returns the record to write now, or undefined if the member table should stay as it is. */
export function departureToRecord(node: AbsentNode, cluster: ClusterView): Departure | undefined {
  const hasLeft = node.state === "left";
  // A node that stops cleanly may first be recorded as dead, if its connections close before its leave message arrives.
  if (hasLeft && node.currentRecord === "dead") return "left";
  if (node.currentRecord !== undefined) return undefined;
  // The earlier record is gone, so the node has removed it, and must be running out of this member's reach. The node
  // would only remove a second record too.
  if (node.wasRecordedBefore) return undefined;
  // A node that announced its own departure is recorded without a majority.
  if (hasLeft) return "left";
  return cluster.hasMajority && countsAsDead(node, cluster) ? "dead" : undefined;
}

function countsAsDead(node: AbsentNode, cluster: ClusterView): boolean {
  // In a large cluster, an agent has only second-hand news of most members, so it waits (ten minutes by default).
  if (!cluster.isSmall) return node.hadTimeToBeHeard();
  // `hasMajority` can be out of date: a partition may have begun just after this member heard from the others.
  if (cluster.mayBePartitioned) return false;
  // Mere suspicion is enough, because a running node simply removes a mistaken record. Waiting is riskier: if hosts are
  // replaced quickly, the unrecorded old hosts could outnumber the running ones, leaving no majority to record them.
  return node.state === "dead" || node.isSuspected() || node.hadTimeToBeHeard();
}
