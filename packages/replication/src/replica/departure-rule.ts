/**
 * Decides what to write to the member table about a node that has stopped responding: `left` if it stopped cleanly,
 * `dead` if it failed, or nothing yet. A node with either record no longer counts towards majorities.
 */
import type { MemberState } from "@patina/membership";
import type { Departure } from "../ports.js";

interface AbsentNode {
  /** What the member table says now. */
  readonly currentRecord: Departure | undefined;
  /** Whether the table has had a record at some point during this absence. */
  readonly wasRecordedBefore: boolean;
  /** What the failure detector says. */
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

export function departureToRecord(node: AbsentNode, cluster: ClusterView): Departure | undefined {
  const hasLeft = node.state === "left";
  // Correct the record of a node that stopped cleanly, if its connections closed before its leave message arrived.
  if (hasLeft && node.currentRecord === "dead") return "left";
  if (node.currentRecord !== undefined) return undefined;
  // A node that is in fact running removes its record. If only this member cannot reach it, do not record it again.
  if (node.wasRecordedBefore) return undefined;
  // A node that announced its own departure is recorded without a majority.
  if (hasLeft) return "left";
  return cluster.hasMajority && countsAsDead(node, cluster) ? "dead" : undefined;
}

function countsAsDead(node: AbsentNode, cluster: ClusterView): boolean {
  // A large cluster simply waits. The rest of this function lets a small cluster decide sooner.
  if (!cluster.isSmall) return node.hadTimeToBeHeard();
  // `hasMajority` can be out of date: a partition may have begun just after this member heard from the others.
  if (cluster.mayBePartitioned) return false;
  // Suspicion is enough. If hosts were replaced faster than they are declared dead, the old hosts would otherwise keep
  // counting, until the running ones no longer formed a majority.
  return node.state === "dead" || node.isSuspected() || node.hadTimeToBeHeard();
}
