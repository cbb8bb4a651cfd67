/**
 * Shortens the version vector (holdings) that a member reports to its peers. The vector has an entry for every origin,
 * which is a database that has written to the cluster. In an old cluster, most of these databases no longer exist, and
 * all members agree on their entries. A short report therefore lists only the origins that have changed in the current
 * or previous period, and adds one hash of all the others.
 */
import { type HeldVersions, type Holdings, holdingsWithin, NO_HOLDING, type Now } from "@patina/base";
import type { GossipConfig } from "./config.js";

export class RecentOrigins {
  readonly #held: HeldVersions;
  readonly #config: GossipConfig;
  /** `held.revision` grows with each change of the vector. These are its values at the start of the two periods. */
  #previousPeriodRevision: number;
  #currentPeriodRevision: number;
  #periodBeganMs: number | undefined;

  constructor(held: HeldVersions, config: GossipConfig) {
    this.#held = held;
    this.#config = config;
    this.#previousPeriodRevision = held.revision;
    this.#currentPeriodRevision = held.revision;
  }

  /** Starts a new period if the current one is over. Must be called regularly. */
  age({ monotonicMs }: Now): void {
    this.#periodBeganMs ??= monotonicMs;
    if (monotonicMs - this.#periodBeganMs < this.#config.recentPeriodMs) return;
    this.#periodBeganMs = monotonicMs;
    this.#previousPeriodRevision = this.#currentPeriodRevision;
    this.#currentPeriodRevision = this.#held.revision;
  }

  /**
   * Builds a short report of the current holdings. To report only what is safely on disk, pass that `earlier` copy of
   * the holdings. Returns undefined if a full report would hardly be larger.
   */
  describe(earlier?: {
    readonly revision: number;
    readonly holdings: Holdings;
  }): { readonly holdings: Holdings; readonly restHash: string } | undefined {
    const { wholeOriginsMax, spansMax } = this.#config;
    if (this.#held.size <= wholeOriginsMax) return undefined;
    // The hash of the unlisted origins is always the current one. A report of an `earlier` copy must therefore list
    // every origin that has changed since that copy.
    let sinceRevision = this.#previousPeriodRevision;
    if (earlier !== undefined) sinceRevision = Math.min(sinceRevision, earlier.revision);
    const origins = this.#held.changedSince(sinceRevision);
    if (origins.length >= this.#held.size) return undefined;
    const source = earlier?.holdings ?? this.#held;
    const holdings = new Map(origins.map((origin) => [origin, source.get(origin) ?? NO_HOLDING]));
    // Each entry is cut to the `spansMax` gaps that a peer accepts. `hash` covers all origins except those passed in.
    return { holdings: holdingsWithin(holdings, spansMax), restHash: this.#held.hash(origins) };
  }
}
