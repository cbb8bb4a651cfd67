/**
 * Keeps the members' reports of lapses, which are expired leases that an agent cannot record in its database.
 *
 * Suppose that the process that registers a host's services dies while the disk is full. Its lease expires, and the
 * services should become unhealthy, but the agent cannot write that. Members poll each other in rounds anyway, so the
 * agent lists the lapse in its responses instead. See ops/guide/inside/hosts.md#an-unwritable-disk.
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
  /** This agent's own lapses. The report is partial just after startup, when the agent may not know them all yet. */
  own: LapseReport = { leases: 0, isPartial: true };
  /** The members that this agent polls directly. In a large cluster, they also forward the other members' reports. */
  asked: ReadonlySet<NodeId> = new Set();
  readonly #reports = new Map<NodeId, ReportedLapse>();
  /** Reports from before this time are neither forwarded nor accepted. */
  #expiryCutoffMs = -Infinity;
  readonly #completeSinceMs = new Map<NodeId, number>();

  /** Since when the member's reports have not been partial. Undefined unless it is polled, and has sent such a report. */
  completeSinceMs(node: NodeId): number | undefined {
    return this.#completeSinceMs.get(node);
  }

  /** The lapses of each other member that has any, as a bit mask with one bit for each kind of lease. */
  get heard(): ReadonlyMap<NodeId, number> {
    return new Map([...this.#reports].map(([node, { leases }]) => [node, leases]));
  }

  /** Records a member's report about its own lapses. The member withdraws a lapse by leaving it out of the report. */
  onReport(
    node: NodeId,
    report: LapseReport,
    latestWrite: Version & { readonly atMs: number },
    receivedWrites: Pick<HeldVersions, "get">,
  ): void {
    const lapses = lapsesAfterReport(this.#reports.get(node), report, latestWrite, receivedWrites);
    if (lapses === undefined) this.#reports.delete(node);
    else this.#reports.set(node, lapses);
    if (report.isPartial) this.#completeSinceMs.delete(node);
    else if (!this.#completeSinceMs.has(node)) this.#completeSinceMs.set(node, latestWrite.atMs);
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
    for (const node of this.#completeSinceMs.keys()) if (!asked.has(node)) this.#completeSinceMs.delete(node);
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

/**
 * Returns the member's lapses after the report, or undefined if it has none. `latest` is the member's latest version,
 * with the report's time. `held` are the versions that have been replicated to this host.
 */
function lapsesAfterReport(
  previous: ReportedLapse | undefined,
  report: LapseReport,
  latest: Version & { readonly atMs: number },
  held: Pick<HeldVersions, "get">,
): ReportedLapse | undefined {
  const oldAndNewLeases = report.leases | (previous?.leases ?? 0);
  const omitsOldLapse = oldAndNewLeases !== report.leases;
  // A partial report comes from an agent that has just started, and may not know of its earlier lapses.
  const isWithdrawal = omitsOldLapse && !report.isPartial;
  if (previous === undefined || !isWithdrawal) return lapseIfAny(oldAndNewLeases, latest.atMs);

  // Suppose that the member's disk recovers. It marks a service as failed in version 7, and then withdraws the lapse.
  // The lapse must stay in effect until version 7 has arrived here, or the failed service would get traffic.
  const withdrawalVersion = previous.withdrawalVersion ?? latest;
  const receivedUpTo = held.get(withdrawalVersion.origin)?.head ?? 0;
  if (receivedUpTo < withdrawalVersion.head) return { ...previous, leases: oldAndNewLeases, withdrawalVersion };
  return lapseIfAny(report.leases, latest.atMs);
}

function lapseIfAny(leases: number, reportedMs: number): ReportedLapse | undefined {
  return leases === 0 ? undefined : { leases, reportedMs };
}
