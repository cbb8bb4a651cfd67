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
  /** This member's own lapses, as a bit mask. Just after startup it may not know them all, so the report is partial. */
  own: LapseReport = { leases: 0, isPartial: true };
  /** The running members that this member asks directly. In a large cluster, they forward the reports of the rest. */
  asked: ReadonlySet<NodeId> = new Set();
  readonly #reports = new Map<NodeId, ReportedLapse>();
  /** Reports from before this time are neither forwarded nor accepted. */
  #expiryCutoffMs = -Infinity;

  /** The bits of the lapsed leases, for each other member that has any. */
  get heard(): ReadonlyMap<NodeId, number> {
    return new Map([...this.#reports].map(([node, { leases }]) => [node, leases]));
  }

  /**
   * Records a member's report about its own leases. A lapse that it no longer lists is withdrawn, but stays in effect
   * until the member's latest write has arrived here, because that write may mark the services as failed.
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

  /** The reports to pass on to `asker`, except expired ones, and withdrawn ones, which have a `withdrawalVersion`. */
  toForward(asker: NodeId, nowMs: number): ForwardedLapse[] {
    return [...this.#reports]
      .filter(
        ([node, { reportedMs, withdrawalVersion }]) =>
          node !== asker && reportedMs >= this.#expiryCutoffMs && withdrawalVersion === undefined,
      )
      .slice(0, LAPSES_MAX)
      .map(([node, { leases, reportedMs }]) => ({ node, leases, ageMs: Math.ceil(nowMs - reportedMs) }));
  }

  /**
   * Records forwarded reports. Their ages count from the time of this member's request, so a report that members
   * forward in a circle keeps ageing, and eventually expires.
   */
  onForwarded(lapses: readonly ForwardedLapse[], askedMs: number): void {
    for (const { node, leases, ageMs } of lapses) {
      const reportedMs = askedMs - ageMs;
      const isNews = reportedMs > Math.max(this.#expiryCutoffMs, this.#reports.get(node)?.reportedMs ?? -Infinity);
      // A member that is asked directly speaks for itself, so forwarded reports about it are ignored.
      if (isNews && leases !== 0 && !this.asked.has(node)) this.#reports.set(node, { leases, reportedMs });
    }
  }

  /** Must be called in each round. Drops the second-hand reports that nobody has repeated since `cutoffMs`. */
  onRound(asked: ReadonlySet<NodeId>, isDown: (node: NodeId) => boolean, nowMs: number, cutoffMs: number): void {
    this.asked = asked;
    this.#expiryCutoffMs = cutoffMs;
    for (const [node, report] of this.#reports) {
      // A member that is down may only be restarting, so each round in which it is down renews its report.
      if (isDown(node)) {
        this.#reports.set(node, { ...report, downMs: nowMs });
        continue;
      }
      const isSecondHand = !asked.has(node);
      const lastRenewedMs = Math.max(report.reportedMs, report.downMs ?? -Infinity);
      if (isSecondHand && lastRenewedMs < cutoffMs) this.#reports.delete(node);
    }
  }
}
