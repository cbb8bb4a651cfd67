/**
 * Works out which transactions have reached every replica. The record of a deleted row (a tombstone) must be kept until
 * every replica has the deletion, or a replica could bring the row back. In one round, each replica reports its
 * holdings once: the versions (numbered transactions) that it has from each origin (a database that writes).
 *
 * For example, if one replica holds an origin's versions 1–7, and another holds 1–4 and 9, then `heldByAll` is 4 and
 * `heldByAny` is 9. Only these two numbers are kept per origin, because a thousand replicas may report in one round.
 */
import { gaplessHead, type HeldVersions, type Holdings, type OriginId } from "@patina/base";

export class ReportRound {
  /** For each origin, the version up to which every replica has all versions, without a gap. */
  readonly heldByAll = new Map<OriginId, number>();
  /** For each origin, the highest version (`head`) that any replica has. */
  readonly heldByAny = new Map<OriginId, number>();
  /** The replicas that have reported. Every replica is also an origin, so it has an `OriginId`. */
  readonly #reported = new Set<OriginId>();
  /** The last full report that was merged. Undefined until the first merge. */
  #last: Holdings | undefined;
  /** The local replica's holdings, which keep growing during the round. Undefined until the first partial report. */
  #ownHoldings: HeldVersions | undefined;

  /** Records a full report, which lists every origin. */
  recordFullReport(replica: OriginId, holdings: Holdings): void {
    if (this.#reported.has(replica)) return;
    this.#reported.add(replica);
    this.#mergeFullReport(holdings);
  }

  /**
   * Records a partial report, which lists only some origins. For every other origin, the reporting replica holds the
   * same versions as the local replica (`mine`).
   */
  recordPartialReport(replica: OriginId, listed: Holdings, mine: HeldVersions): void {
    if (this.#reported.has(replica)) return;
    this.#reported.add(replica);
    // `mine` stands in for the unlisted origins. Suppose that it grows from version 7 to 9 during the round. Only the
    // minimum and the maximum matter, so it is merged just twice: at the first partial report (7), and in `end` (9).
    if (this.#ownHoldings === undefined) this.#mergeFullReport(mine.all());
    this.#ownHoldings = mine;
    for (const [origin, holding] of listed) {
      if (holding.head > (this.heldByAny.get(origin) ?? 0)) this.heldByAny.set(origin, holding.head);
      if (gaplessHead(holding) < (this.heldByAll.get(origin) ?? 0)) this.heldByAll.set(origin, gaplessHead(holding));
    }
  }

  /**
   * Completes the result. If any report was partial, this raises `heldByAny` to what the local replica holds now. The
   * value may then be higher than in any report. A higher value is safe, because it only delays the purge of
   * tombstones.
   */
  end(): this {
    if (this.#ownHoldings !== undefined) this.#mergeFullReport(this.#ownHoldings.all());
    return this;
  }

  /** Merges a full report. The first report sets `heldByAll`, and later reports can only lower it. */
  #mergeFullReport(holdings: Holdings): void {
    if (holdings === this.#last) return; // In an idle cluster, every report is the same object.
    const isFirst = this.#last === undefined;
    this.#last = holdings;
    for (const [origin, holding] of holdings) {
      if (isFirst) this.heldByAll.set(origin, gaplessHead(holding));
      this.heldByAny.set(origin, Math.max(holding.head, this.heldByAny.get(origin) ?? 0));
    }
    if (isFirst) return;
    for (const [origin, head] of this.heldByAll) {
      const reportedHead = gaplessHead(holdings.get(origin));
      if (reportedHead < head) this.heldByAll.set(origin, reportedHead);
    }
  }

  hasReportsFrom(replicas: readonly OriginId[]): boolean {
    if (replicas.length === 0 || this.#reported.size < replicas.length) return false;
    return replicas.every((replica) => this.#reported.has(replica));
  }
}
