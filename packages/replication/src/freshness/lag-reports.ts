/**
 * Stores the replication lags that other members have measured. In a large cluster, an agent measures only the members
 * that it is connected to, and learns from those how far behind the rest are.
 *
 * These reports can take traffic away from a lagging member, so they must be firm evidence. Only each peer's latest
 * measurement counts, and several peers must agree.
 */
import type { NodeId } from "@patina/base";

/** A single report is not enough, because the reporter's own connection may be the problem. */
const REPORTERS_MIN = 2;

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
