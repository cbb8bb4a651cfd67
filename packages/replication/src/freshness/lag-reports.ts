/**
 * In a large cluster, a member asks only those that it has streams to, and hears from them how far behind the others are. Such a report
 * ages a list for as long as it may be true. This file keeps what was actually measured, which is what may cost a member its traffic.
 */
import type { NodeId } from "@patina/base";

/** One member's complaint may be about its own link. */
const REPORTERS_MIN = 2;

export class LagReports {
  /** By reporter, the lag of each member that its latest answer has called late. */
  readonly #byReporter = new Map<NodeId, ReadonlyMap<NodeId, number>>();

  /** Replaces all that this member has reported before. */
  note(reporter: NodeId, lagsMs: ReadonlyMap<NodeId, number>): void {
    if (lagsMs.size === 0) this.#byReporter.delete(reporter);
    else this.#byReporter.set(reporter, lagsMs);
  }

  /** Forgets the reports of members that cannot take them back. */
  keep(isHeard: (reporter: NodeId) => boolean): void {
    for (const reporter of this.#byReporter.keys()) if (!isHeard(reporter)) this.#byReporter.delete(reporter);
  }

  /** Whether several members have measured a longer lag than this. */
  exceeds(node: NodeId, lagMs: number): boolean {
    const reports = [...this.#byReporter.values()].filter((lagsMs) => (lagsMs.get(node) ?? -Infinity) > lagMs);
    return reports.length >= REPORTERS_MIN;
  }
}
