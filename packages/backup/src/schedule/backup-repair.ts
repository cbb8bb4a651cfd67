/**
 * Repairs a damaged backup by taking a new base, the full checkpoint on which later deltas build. Suppose that a
 * periodic check finds that an object of base A has been deleted:
 *
 * 1. `onDamageFound` records the damage, and that A was the newest base.
 * 2. `replaceDamagedBase` takes base B, unless another member has claimed that job.
 * 3. `testRestoreIfNeeded` sees that the newest base is now B, and runs a test restore ("drill"). A success clears the
 *    damage. If B is damaged too, the steps repeat for B.
 *
 * `announced` is what the members have told each other: the ids of the `newest` checkpoint and the newest `base`, and
 * the last successful test restore (`verified`).
 */
import { asAppError } from "@patina/base";
import { isDamage, readProofs } from "@patina/checkpoint";
import type { AnnouncedCheckpoints } from "./announced.ts";
import { Backoff } from "./backoff.ts";
import type { DrillTracker } from "./drill-tracker.ts";
import { claimRepair } from "./repair-claim.ts";
import type { UpkeepOptions } from "./upkeep-options.ts";

/** The backoff for bases and test restores is long, because they transfer the whole database. */
const WORK_AGAIN_MS = { min: 10_000, max: 3_600_000 } as const;

/** How long deltas may keep building on base A after base B has appeared. */
const FOLLOWED_WITHIN_MS = 60_000;

interface Damage {
  readonly reason: string;
  /** The newest base when the damage was found. */
  readonly base: string | undefined;
  /** Whether this member holds the claim to take the replacement base. */
  hasClaim?: boolean;
  /** When this member first saw a newer base than `base`, whether in step 1 or in step 3. */
  replacementSeenAtMs?: number;
}

export class BackupRepair {
  readonly #options: UpkeepOptions;
  readonly #drills: DrillTracker;
  readonly #backoff = new Backoff(WORK_AGAIN_MS);
  #damage: Damage | undefined;

  constructor(options: UpkeepOptions, drills: DrillTracker) {
    this.#options = options;
    this.#drills = drills;
  }

  /** Describes the damage, until a replacement base has passed a test restore. */
  get whyDamaged(): string | undefined {
    return this.#damage?.reason;
  }

  /** Step 1: records the damage. Every check reports the damage again until it is repaired, so repeats are ignored. */
  onDamageFound(reason: string, newestBase: string | undefined, nowMs: number): void {
    const known = this.#damage;
    if (known !== undefined) {
      const isAlreadyRecorded = known.base === newestBase;
      if (isAlreadyRecorded) return;
      // B has replaced A, but deltas may build on A for another minute. A report in that minute may still be about A,
      // so do not blame B yet.
      known.replacementSeenAtMs ??= nowMs;
      if (nowMs - known.replacementSeenAtMs < FOLLOWED_WITHIN_MS) return;
    }
    this.#damage = { reason, base: newestBase };
  }

  /** Step 2: takes a new base if the newest base is damaged. Returns whether this call has taken a base. */
  async replaceDamagedBase(announced: AnnouncedCheckpoints, nowMs: number): Promise<boolean> {
    const { takeBase, onFailed } = this.#options;
    const damage = this.#damageRecordedFor(announced.base);
    if (damage === undefined || !this.#backoff.isOver(nowMs)) return false;
    if (damage.hasClaim !== true) damage.hasClaim = await claimRepair(this.#options, announced);
    if (!damage.hasClaim) return false;
    try {
      await takeBase();
      return true;
    } catch (thrown) {
      this.#backoff.holdOff(nowMs);
      onFailed("take", thrown);
      return false;
    }
  }

  /**
   * Step 3: runs a test restore if the replacement base is untested. Also repeats a test that has failed, or whose
   * record of success (its "proof") the store has lost.
   */
  async testRestoreIfNeeded(announced: AnnouncedCheckpoints, nowMs: number): Promise<void> {
    const { base } = announced;
    if (this.#damageRecordedFor(base) !== undefined) return; // There is no replacement to test yet.
    this.#resetBackoffIfJustReplaced(nowMs);

    // If a member has announced a successful test of this base, and the store has the proof, the repair is complete.
    const { objects, cluster } = this.#options;
    const isAnnouncedAsVerified = base !== undefined && announced.verified?.manifest === base;
    const hasProofInStore = isAnnouncedAsVerified && (await readProofs(objects, cluster.name, base)).size > 0;
    if (hasProofInStore) this.#damage = undefined;

    const hasLastTestFailed = this.#drills.whyFailed !== undefined;
    const isReplacementUntested = this.#damage !== undefined;
    const isProofLost = isAnnouncedAsVerified && !hasProofInStore;
    const isNeeded = hasLastTestFailed || isReplacementUntested || isProofLost;
    if (isNeeded && this.#backoff.isOver(nowMs)) await this.#testRestore(announced, nowMs);
  }

  resetBackoff(): void {
    this.#backoff.reset();
  }

  /**
   * Resets the backoff when the replacement base first appears. This member's attempts at step 2 may have failed until
   * an operator took the base by hand. The backoff from those failures must not delay the test of the new base.
   */
  #resetBackoffIfJustReplaced(nowMs: number): void {
    const damage = this.#damage;
    if (damage === undefined || damage.replacementSeenAtMs !== undefined) return;
    damage.replacementSeenAtMs = nowMs;
    this.#backoff.reset();
  }

  async #testRestore({ newest = "", base }: AnnouncedCheckpoints, nowMs: number): Promise<void> {
    try {
      await this.#drills.run(newest);
      this.#damage = undefined;
    } catch (thrown) {
      this.#options.onFailed("drill", thrown);
      if (isDamage(thrown)) this.onDamageFound(thrown.message, base, nowMs);
      // A full disk is detected before anything is downloaded, so retrying is cheap and needs no backoff.
      if (asAppError(thrown).code === "disk-full") return;
      // Step 2 shares the backoff. If the newest base has just proved to be damaged, skip the backoff, so that step 2
      // replaces the base immediately.
      if (this.#damageRecordedFor(base) === undefined) this.#backoff.holdOff(nowMs);
    }
  }

  /** Returns the recorded damage if `base` is the damaged base (A), and undefined for its replacement (B). */
  #damageRecordedFor(base: string | undefined): Damage | undefined {
    return this.#damage?.base === base ? this.#damage : undefined;
  }
}
