/**
 * Keeps what peers have reported about the lag of third members. In a large cluster, an agent measures only the members
 * to which it is connected, and relies on these reports for the rest.
 */
import type { NodeId } from "@patina/base";
import type { LateMember } from "./verdict.ts";

/** How long a peer's report about a third member stays valid. Every peer is asked again within that time. */
export const REPORT_LIFETIME_ROUNDS = 20;
/** A single report is not enough, because the reporter's own connection may be the problem. */
const REPORTERS_MIN = 2;

/** The members that any peer has recently reported as late. One report is enough to raise the age of a list. */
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

/** The evidence that can take traffic from a member. The latest reports of several peers must agree. */
export class LagReports {
  /** For each reporter, the lag of every member that its latest response listed as late. */
  readonly #byReporter = new Map<NodeId, ReadonlyMap<NodeId, number>>();

  /** Replaces all that this member has reported before. */
  note(reporter: NodeId, lagsMs: ReadonlyMap<NodeId, number>): void {
    if (lagsMs.size === 0) this.#byReporter.delete(reporter);
    else this.#byReporter.set(reporter, lagsMs);
  }

  /** Drops the reports of members for which `isHeard` is false, because those members could not withdraw them. */
  retainReporters(isHeard: (reporter: NodeId) => boolean): void {
    for (const reporter of this.#byReporter.keys()) if (!isHeard(reporter)) this.#byReporter.delete(reporter);
  }

  /** Whether at least `REPORTERS_MIN` members have measured a lag above `lagMs` for the node. */
  confirmsLagAbove(node: NodeId, lagMs: number): boolean {
    const reports = [...this.#byReporter.values()].filter((lagsMs) => (lagsMs.get(node) ?? -Infinity) > lagMs);
    return reports.length >= REPORTERS_MIN;
  }
}
