/**
 * Applies a member's report about its own lapses. A lapse is an expired lease that the member could not record, for
 * example because its disk is full. While a lapse is in effect, the services under that lease count as unhealthy.
 *
 * A new lapse takes effect at once. The member withdraws a lapse by leaving it out of a later report.
 */
import type { HeldVersions, OriginId } from "@patina/base";
import type { LapseReport } from "@patina/gossip";

/** A point in a member's writes: transaction number `head` of the database `origin`. */
export interface Version {
  readonly origin: OriginId;
  readonly head: number;
}

export interface ReportedLapse {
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

/**
 * Returns the member's lapses after the report, or undefined if it has none. `latest` is the member's latest version,
 * with the report's time. `held` are the versions that have been replicated to this host.
 */
export function lapsesAfterReport(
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
