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
import type { HeldVersions, NodeId, OriginId } from "@patina/base";
import { type LapseReport, LAPSES_MAX, type ForwardedLapse } from "@patina/gossip";

/** A point in a member's writes: transaction number `head` of the database `origin`. */
interface Version {
  readonly origin: OriginId;
  readonly head: number;
}

interface ReportedLapse {
  /** A bit mask of the expired leases, with one bit for each kind of lease holder. */
  readonly leases: number;
  /** A lower bound for the time of the member's last report. */
  readonly reportedMs: number;
  /**
   * When the member was last down. Its report stays in effect while it is down, as its agent may only be restarting.
   */
  readonly downMs?: number;
  /** Set if the member has stopped reporting a lapse. The lapse ends here once this version has arrived. */
  readonly withdrawalVersion?: Version;
}

export class Lapses {
  /** The report that this member sends about its own leases. */
  own: LapseReport = { leases: 0, isPartial: true };
  /** The running members that this member asks directly. In a large cluster, they forward the reports of the rest. */
  asked: ReadonlySet<NodeId> = new Set();
  readonly #reports = new Map<NodeId, ReportedLapse>();
  /** Reports from before this time are neither forwarded nor accepted. */
  #oldestMs = -Infinity;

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
    const previous = this.#reports.get(node);
    const oldAndNewLapses = report.leases | (previous?.leases ?? 0);
    if (oldAndNewLapses === 0) return;
    const omitsOldLapse = oldAndNewLapses !== report.leases;
    // A partial report comes from an agent that has just started, and may not know of its earlier lapses.
    const isWithdrawal = omitsOldLapse && !report.isPartial;
    if (previous === undefined || !isWithdrawal) {
      this.#reports.set(node, { leases: oldAndNewLapses, reportedMs: latest.atMs });
      return;
    }

    // Suppose that the member's disk recovers. It marks a service as failed in version 7, and then withdraws the lapse.
    // The lapse must stay in effect until version 7 has arrived here, or the failed service would get traffic.
    const withdrawalVersion = previous.withdrawalVersion ?? latest;
    const receivedUpTo = held.get(withdrawalVersion.origin)?.head ?? 0;
    const isMissingEarlierWrites = receivedUpTo < withdrawalVersion.head;
    if (isMissingEarlierWrites) {
      this.#reports.set(node, { ...previous, leases: oldAndNewLapses, withdrawalVersion });
      return;
    }

    // Those writes have arrived, so only the lapses in the new report remain.
    if (report.leases === 0) this.#reports.delete(node);
    else this.#reports.set(node, { leases: report.leases, reportedMs: latest.atMs });
  }

  /** The other members' reports that this member forwards to `asker`. Expired and withdrawn reports are left out. */
  toForward(asker: NodeId, nowMs: number): ForwardedLapse[] {
    return [...this.#reports]
      .filter(
        ([node, { reportedMs, withdrawalVersion }]) =>
          node !== asker && reportedMs >= this.#oldestMs && withdrawalVersion === undefined,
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
      const isNews = reportedMs > Math.max(this.#oldestMs, this.#reports.get(node)?.reportedMs ?? -Infinity);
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
    this.#oldestMs = oldestMs;
    for (const [node, report] of this.#reports) {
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
