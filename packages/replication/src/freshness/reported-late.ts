/**
 * Remembers the members whose writes, according to peers, are replicating late. In a large cluster, an agent measures
 * only the members to which it is connected, and relies on these reports for the rest.
 */
import type { NodeId } from "@patina/base";
import type { LateMember } from "./verdict.js";

/** How long a peer's report about a third member stays valid. Every peer is asked again within that time. */
export const REPORT_LIFETIME_ROUNDS = 20;

export class ReportedLateMembers {
  readonly #reports = new Map<NodeId, { readonly currentAtMs: number; readonly untilMs: number }>();

  /** `currentAtMs` is the time up to which the peer has the member's writes. A round of measurement takes about 1 s. */
  add(node: NodeId, currentAtMs: number, nowMs: number, roundLengthMs: number): void {
    this.#reports.set(node, { currentAtMs, untilMs: nowMs + REPORT_LIFETIME_ROUNDS * roundLengthMs });
  }

  /**
   * Lists the reported members with the kind `told`. Their other flags are false, because only a direct measurement
   * could set them. A report is dropped when it expires, or when this agent begins to measure the member itself.
   */
  pruneAndList(measuredMembers: ReadonlyMap<NodeId, unknown>, nowMs: number): LateMember[] {
    const late: LateMember[] = [];
    for (const [node, { currentAtMs, untilMs }] of this.#reports) {
      if (nowMs > untilMs || measuredMembers.has(node)) this.#reports.delete(node);
      else late.push({ node, currentAtMs, kind: "told", isOffered: false, isStalled: false });
    }
    return late;
  }
}
