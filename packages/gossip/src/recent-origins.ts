/**
 * Chooses the origins that a report names. Most origins of an old cluster are databases that no longer exist, and all members
 * agree on them. So a report names the origins that have changed in the last one or two periods, and has a hash of the rest.
 */
import { type HeldVersions, type Holdings, holdingsWithin, NO_HOLDING, type Now } from "@patina/base";
import type { GossipConfig } from "./config.js";

export class RecentOrigins {
  readonly #held: HeldVersions;
  readonly #config: GossipConfig;
  /** The marks at which the last period and the present one began. */
  #marks: readonly [last: number, present: number];
  #periodBeganMs: number | undefined;

  constructor(held: HeldVersions, config: GossipConfig) {
    this.#held = held;
    this.#config = config;
    this.#marks = [held.mark, held.mark];
  }

  /** Call it regularly. */
  age({ monotonicMs }: Now): void {
    if (monotonicMs - (this.#periodBeganMs ??= monotonicMs) < this.#config.recentPeriodMs) return;
    this.#periodBeganMs = monotonicMs;
    this.#marks = [this.#marks[1], this.#held.mark];
  }

  /** Describes the present holdings, or those of an earlier mark. Undefined if naming all origins costs little more. */
  describe(earlier?: {
    readonly mark: number;
    readonly holdings: Holdings;
  }): { readonly holdings: Holdings; readonly restHash: string } | undefined {
    const { wholeOriginsMax, spansMax } = this.#config;
    if (this.#held.size <= wholeOriginsMax) return undefined;
    const origins = this.#held.changedSince(Math.min(this.#marks[0], earlier?.mark ?? Infinity));
    if (origins.length >= this.#held.size) return undefined;
    const source = earlier?.holdings ?? this.#held;
    const holdings = new Map(origins.map((origin) => [origin, source.get(origin) ?? NO_HOLDING]));
    return { holdings: holdingsWithin(holdings, spansMax), restHash: this.#held.hash(origins) };
  }
}
