/**
 * Keeps the members' reports of lapses, which are expired leases that an agent cannot record in its database.
 *
 * Suppose that the process that registers a host's services dies while the disk is full. Its lease expires, and the
 * services should become unhealthy, but the agent cannot write that. Members poll each other in rounds anyway, so the
 * agent lists the lapse in its responses instead. See "Leases on an unwritable disk" in ops/guide/inside/hosts.md.
 */
import type { HeldVersions, NodeId } from "@patina/base";
import { type LapseReport, LAPSES_MAX, type ForwardedLapse } from "@patina/gossip";
import { lapsesAfterReport, type ReportedLapse, type Version } from "./lapse-report.js";

export class Lapses {
  /** This agent's own lapses. The report is partial just after startup, when the agent may not know them all yet. */
  own: LapseReport = { leases: 0, isPartial: true };
  /** The members that this agent polls directly. In a large cluster, they also forward the other members' reports. */
  asked: ReadonlySet<NodeId> = new Set();
  readonly #reports = new Map<NodeId, ReportedLapse>();
  /** Reports from before this time are neither forwarded nor accepted. */
  #expiryCutoffMs = -Infinity;

  /** The lapses of each other member that has any, as a bit mask with one bit for each kind of lease. */
  get heard(): ReadonlyMap<NodeId, number> {
    return new Map([...this.#reports].map(([node, { leases }]) => [node, leases]));
  }

  /**
   * Records a member's report about its own lapses. The member withdraws a lapse by leaving it out of the report.
   *
   * Suppose that the member's disk recovers, so the member marks its services as failed and withdraws the lapse. If the
   * lapse ended here before that write arrived, the failed services would get traffic. A withdrawn lapse therefore
   * stays in effect, marked with a `withdrawalVersion`, until the member's `latestWrite` is among the `receivedWrites`.
   */
  onReport(
    node: NodeId,
    report: LapseReport,
    latestWrite: Version & { readonly atMs: number },
    receivedWrites: Pick<HeldVersions, "get">,
  ): void {
    const lapses = lapsesAfterReport(this.#reports.get(node), report, latestWrite, receivedWrites);
    if (lapses === undefined) this.#reports.delete(node);
    else this.#reports.set(node, lapses);
  }

  /** Returns the reports to forward to `asker`. Omits those that are expired, withdrawn, or about `asker` itself. */
  toForward(asker: NodeId, nowMs: number): ForwardedLapse[] {
    return [...this.#reports]
      .filter(
        ([node, { reportedMs, withdrawalVersion }]) =>
          node !== asker && reportedMs >= this.#expiryCutoffMs && withdrawalVersion === undefined,
      )
      .slice(0, LAPSES_MAX)
      .map(([node, { leases, reportedMs }]) => ({ node, leases, ageMs: Math.ceil(nowMs - reportedMs) }));
  }

  /** Records the reports that a peer has forwarded in response to this agent's request at `askedMs`. */
  onForwarded(lapses: readonly ForwardedLapse[], askedMs: number): void {
    for (const { node, leases, ageMs } of lapses) {
      // Count the age back from the request, not from the response, so that forwarding never makes a report younger.
      // Otherwise a report that members forward in a circle might never expire.
      const reportedMs = askedMs - ageMs;
      const isNews = reportedMs > Math.max(this.#expiryCutoffMs, this.#reports.get(node)?.reportedMs ?? -Infinity);
      // Ignore a forwarded report about a member that this agent polls directly.
      if (isNews && leases !== 0 && !this.asked.has(node)) this.#reports.set(node, { leases, reportedMs });
    }
  }

  /**
   * Call this each round. It deletes a forwarded report that nobody has repeated since `cutoffMs`, unless the report's
   * member was down at some point in that time.
   */
  onRound(asked: ReadonlySet<NodeId>, isDown: (node: NodeId) => boolean, nowMs: number, cutoffMs: number): void {
    this.asked = asked;
    this.#expiryCutoffMs = cutoffMs;
    for (const [node, report] of this.#reports) {
      // A member that is down cannot repeat its report, but may only be restarting. Keep its report for now.
      if (isDown(node)) {
        this.#reports.set(node, { ...report, downMs: nowMs });
        continue;
      }
      const isForwarded = !asked.has(node);
      const lastRenewedMs = Math.max(report.reportedMs, report.downMs ?? -Infinity);
      if (isForwarded && lastRenewedMs < cutoffMs) this.#reports.delete(node);
    }
  }
}
