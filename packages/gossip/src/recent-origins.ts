/**
 * Shortens the report in which a member tells its peers which transactions it holds. These holdings are a version
 * vector with an entry for every origin, which is a database that has written to the cluster. In an old cluster, most
 * origins no longer exist, and all members agree on their entries. A short report therefore lists only the origins that
 * have changed in the current or previous period of `recentPeriodMs`, and adds one hash of all other origins.
 */
import { type HeldVersions, type Holdings, truncateToMaxGaps, NO_HOLDING, type Now } from "@patina/base";
import type { GossipConfig } from "./config.ts";

export class RecentOrigins {
  readonly #held: HeldVersions;
  readonly #config: GossipConfig;
  /** `held.revision` at the start of the previous period. The revision grows with each change of the holdings. */
  #previousPeriodRevision: number;
  /** `held.revision` at the start of the current period. */
  #currentPeriodRevision: number;
  #periodBeganMs: number | undefined;

  constructor(held: HeldVersions, config: GossipConfig) {
    this.#held = held;
    this.#config = config;
    this.#previousPeriodRevision = held.revision;
    this.#currentPeriodRevision = held.revision;
  }

  /** Call it regularly. */
  startNewPeriodIfDue({ monotonicMs }: Now): void {
    this.#periodBeganMs ??= monotonicMs;
    if (monotonicMs - this.#periodBeganMs < this.#config.recentPeriodMs) return;
    this.#periodBeganMs = monotonicMs;
    this.#previousPeriodRevision = this.#currentPeriodRevision;
    this.#currentPeriodRevision = this.#held.revision;
  }

  /**
   * Builds a short report, or returns undefined if a full report would hardly be larger. By default, the report
   * describes the current holdings. To report only what is safely on disk, pass the `earlier` holdings that have
   * reached the disk.
   */
  shortReport(earlier?: {
    readonly revision: number;
    readonly holdings: Holdings;
  }): { readonly holdings: Holdings; readonly restHash: string } | undefined {
    const { wholeOriginsMax, spansMax } = this.#config;
    if (this.#held.size <= wholeOriginsMax) return undefined;
    // `restHash` is computed from the current holdings. It is right for the `earlier` holdings only if no unlisted
    // origin has changed since then, so list every origin that has changed.
    let sinceRevision = this.#previousPeriodRevision;
    if (earlier !== undefined) sinceRevision = Math.min(sinceRevision, earlier.revision);
    const origins = this.#held.changedSince(sinceRevision);
    if (origins.length >= this.#held.size) return undefined;
    const source = earlier?.holdings ?? this.#held;
    const holdings = new Map(origins.map((origin) => [origin, source.get(origin) ?? NO_HOLDING]));
    // A peer accepts at most `spansMax` gaps per entry. `hash(origins)` covers all entries except those of `origins`.
    return { holdings: truncateToMaxGaps(holdings, spansMax), restHash: this.#held.hash(origins) };
  }
}
