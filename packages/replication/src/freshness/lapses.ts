/**
 * Lets the cluster learn of an expired lease even if the agent that noticed it cannot write to its database.
 *
 * A registrar, the process that registers a host's services, keeps renewing a lease at the host's agent. Suppose that
 * the registrar dies while the disk is full. Its services should become unhealthy, but the agent cannot record the
 * expiry. Such an unrecorded expiry is a lapse. Members poll each other in rounds to measure replication lag, so the
 * agent lists its lapses in its responses instead.
 *
 * This class keeps those reports: `onReport` takes them first-hand, `onForwarded` takes them second-hand, and `onRound`
 * expires them. See "Leases on an unwritable disk" in ops/guide/inside/hosts.md.
 */
import type { HeldVersions, NodeId } from "@patina/base";
import { type LapseReport, LAPSES_MAX, type ForwardedLapse } from "@patina/gossip";
import { lapsesAfterReport, type ReportedLapse, type Version } from "./lapse-report.js";

export class Lapses {
  /** The report that this member sends about its own leases. `leases` is a bit mask of the lapsed ones. */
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
   * Records a member's report about its own leases. `latest` is the member's latest version, with the report's time.
   * `held` are the versions that this replica has. A member withdraws a lapse by leaving it out of its report.
   */
  onReport(
    node: NodeId,
    report: LapseReport,
    latest: Version & { readonly atMs: number },
    held: Pick<HeldVersions, "get">,
  ): void {
    const lapses = lapsesAfterReport(this.#reports.get(node), report, latest, held);
    if (lapses === undefined) this.#reports.delete(node);
    else this.#reports.set(node, lapses);
  }

  /** The other members' reports that this member forwards to `asker`. Expired and withdrawn reports are left out. */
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

  /**
   * Must be called in each round. Expires forwarded reports about running members if nobody has repeated them since
   * `oldestMs`.
   */
  onRound(asked: ReadonlySet<NodeId>, isDown: (node: NodeId) => boolean, nowMs: number, oldestMs: number): void {
    this.asked = asked;
    this.#expiryCutoffMs = oldestMs;
    for (const [node, report] of this.#reports) {
      // A report stays in effect while its member is down, because the agent may only be restarting.
      if (isDown(node)) {
        this.#reports.set(node, { ...report, downMs: nowMs });
        continue;
      }
      const isSecondHand = !asked.has(node);
      const lastRenewedMs = Math.max(report.reportedMs, report.downMs ?? -Infinity);
      if (isSecondHand && lastRenewedMs < oldestMs) this.#reports.delete(node);
    }
  }
}
