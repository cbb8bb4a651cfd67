/**
 * The five-minute check, which keeps the backup restorable. The members take turns at these steps:
 *
 * 1. Look for damage in the newest checkpoint. If there is none, run a test restore ("drill") if one is outstanding.
 * 2. If there is damage, take a new base (a full checkpoint), and repeat step 1 for it.
 * 3. Put back any of the cluster's small metadata records that the object store has lost.
 *
 * A member that finds a problem reports it to `patina status`, and repeats the steps out of turn until it is solved.
 */
import { asAppError } from "@patina/base";
import { isOutage, backUpAndRecreateRecords, type Proof } from "@patina/checkpoint";
import type { StoreClock } from "../store-clock.ts";
import { type AnnouncedCheckpoints, announcedIn } from "./announced.ts";
import { Backoff } from "./backoff.ts";
import { BackupRepair } from "./backup-repair.ts";
import { CheckTurns } from "./check-turns.ts";
import { DrillTracker } from "./drill-tracker.ts";
import { findDamage } from "./quick-check.ts";
import type { UpkeepOptions } from "./upkeep-options.ts";

/** While there is a problem, the pause between checks doubles from `min` to `max`. */
const CHECK_AGAIN_MS = { min: 5000, max: 60_000 } as const;

export class Upkeep {
  readonly #options: UpkeepOptions;
  readonly #checkBackoff = new Backoff(CHECK_AGAIN_MS);
  readonly #turns: CheckTurns;
  readonly #drills: DrillTracker;
  readonly #repair: BackupRepair;
  /** Damage that the agent found at startup. The first check hands it to `#repair`. */
  #damageAtStart: string | undefined;
  /** Why the check itself last failed, other than by an outage. It is cleared when a check completes. */
  #failedCheck: string | undefined;

  constructor(options: UpkeepOptions) {
    this.#options = options;
    this.#turns = new CheckTurns(options.cluster.name, options.self, options.others);
    this.#drills = new DrillTracker(options);
    this.#repair = new BackupRepair(options, this.#drills);
    this.#damageAtStart = options.damageAtStart;
  }

  /** The message for `patina status`, or undefined if all is well. */
  get fault(): string | undefined {
    const damage = this.#repair.whyDamaged;
    if (damage !== undefined)
      return `the newest checkpoint cannot be restored: ${damage}. An agent will replace it. If this persists, run \`patina checkpoint create --region ${this.#options.cluster.name}\`. See ops/runbooks/damaged-checkpoint.md`;
    if (this.#failedCheck !== undefined)
      return `the backup check is failing, so a new host may be unable to restore it: ${this.#failedCheck}. Test the store with \`patina checkpoint doctor --region ${this.#options.cluster.name}\``;
    const { whyFailed } = this.#drills;
    if (whyFailed === undefined) return undefined;
    return `a test restore has failed, and none has passed since: ${whyFailed}. Repeat it with \`patina checkpoint verify --drill --region ${this.#options.cluster.name}\``;
  }

  /** Runs a scheduled or requested test restore, so that its failure is reported and retried too. */
  async drill(id: string): Promise<Proof> {
    return this.#drills.run(id);
  }

  /** Runs the check if it is this member's turn, or if a known problem is due for another attempt. Never throws. */
  async doWhatIsDue(clock: Pick<StoreClock, "estimateMs">): Promise<void> {
    const { cluster, notes, mayUseStore, onFailed } = this.#options;
    const nowMs = clock.estimateMs();
    // The newest checkpoints that members have announced. Each step reads them again, because they keep changing.
    const announced = (): AnnouncedCheckpoints => announcedIn(notes(), cluster.generation, clock.estimateMs());
    if (!mayUseStore()) return; // This host was excluded from its cluster, or the store is another fleet's.
    if (announced().newest === undefined || !this.#isDue(nowMs)) return;
    try {
      await this.#checkAndRepair(announced, nowMs);
      this.#failedCheck = undefined;
    } catch (thrown) {
      // An outage says nothing about the store's content, and a long outage is reported as failing checkpoints.
      if (!isOutage(thrown)) this.#failedCheck = asAppError(thrown).message;
      onFailed("check", thrown);
    }
    if (this.fault !== undefined) return this.#checkBackoff.holdOff(nowMs);
    this.#checkBackoff.reset();
    this.#repair.resetBackoff();
  }

  #isDue(nowMs: number): boolean {
    if (this.fault !== undefined || this.#damageAtStart !== undefined) return this.#checkBackoff.isOver(nowMs);
    return this.#turns.tryTakeTurn(nowMs);
  }

  async #checkAndRepair(announced: () => AnnouncedCheckpoints, nowMs: number): Promise<void> {
    if (this.#damageAtStart !== undefined) this.#repair.onDamageFound(this.#damageAtStart, announced().base, nowMs);
    this.#damageAtStart = undefined;
    const { objects, cluster, revoked, onMissingOrDamagedRecords } = this.#options;
    await this.#checkNewest(announced, nowMs);
    const isReplaced = await this.#repair.replaceDamagedBase(announced(), nowMs);
    if (isReplaced) await this.#checkNewest(announced, nowMs);
    // The metadata records include a notice for each revoked host.
    const records = await backUpAndRecreateRecords(objects, cluster.name, revoked());
    if (records.putBack.length + records.damaged.length > 0) onMissingOrDamagedRecords(records);
  }

  async #checkNewest(announced: () => AnnouncedCheckpoints, nowMs: number): Promise<void> {
    const checked = announced();
    const damage = await findDamage(this.#options, checked, nowMs);
    if (damage === undefined) await this.#repair.testRestoreIfNeeded(announced(), nowMs);
    else this.#repair.onDamageFound(damage, checked.base, nowMs);
  }
}
