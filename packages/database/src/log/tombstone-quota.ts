/**
 * Decides which tombstones (records of deleted rows) are purged early because there are too many. `TombstoneCollector`
 * scans them by key, not by age, so it cannot simply purge the oldest. Instead, each pass counts the tombstones that it
 * keeps, and the counts give a retention period for the next pass, assuming a steady rate of deletions.
 *
 * For example, the limit is 1,000, and a pass keeps 200 tombstones that members need and 1,600 unneeded ones that span
 * eight hours. Only 800 of the unneeded ones fit, which is half, so the next pass retains the latest four hours.
 */
import type { Hlc } from "@patina/base";

const LATER_THAN_ALL: Hlc = 1n << 63n;

/** The tombstones that one pass has kept. */
class PassCounts {
  /** Never purged. They do not count towards the limit, or they would crowd out all others. */
  permanent = 0;
  needed = 0;
  /** Kept only because there was room. */
  unneeded = 0;
  oldestUnneeded = LATER_THAN_ALL;
}

export class TombstoneQuota {
  readonly #keptMax: number;
  #counts = new PassCounts();
  #permanentInLastPass = 0;
  #retention: Hlc | "unlimited" = "unlimited";

  constructor(keptMax: number) {
    this.#keptMax = keptMax;
  }

  /** The total number of tombstones at which half of the quota is used. */
  get halfFullCount(): number {
    return this.#permanentInLastPass + Math.floor(this.#keptMax / 2);
  }

  /** Whether an unneeded tombstone is older than the retention period, which ends at `periodEnd`. */
  isPastRetention(hlc: Hlc, periodEnd: Hlc): boolean {
    return this.#retention !== "unlimited" && hlc < periodEnd - this.#retention;
  }

  countPermanent(): void {
    this.#counts.permanent++;
  }

  countNeeded(): void {
    this.#counts.needed++;
  }

  countUnneeded(hlc: Hlc): void {
    this.#counts.unneeded++;
    if (hlc < this.#counts.oldestUnneeded) this.#counts.oldestUnneeded = hlc;
  }

  /** Computes the retention period for the next pass, and resets the counts. */
  endPass(periodEnd: Hlc): void {
    const { permanent, needed, unneeded, oldestUnneeded } = this.#counts;
    this.#permanentInLastPass = permanent;
    this.#counts = new PassCounts();
    const room = Math.max(0, this.#keptMax - needed);
    const span = periodEnd - oldestUnneeded;
    this.#retention = unneeded <= room ? "unlimited" : (span * BigInt(room)) / BigInt(unneeded);
  }
}
