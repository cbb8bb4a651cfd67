/**
 * Detects that the backup has writes which this agent lacks. Suppose that iad-2 is partitioned, saves its writes in a
 * checkpoint in the object store, and dies. (A disk that is reset to an old snapshot has the same effect.) This agent:
 *
 * 1. finds that checkpoint in a periodic check (`#scan`);
 * 2. tracks it until the writes either arrive or count as lost (`#missing`);
 * 3. if they are lost, leaves a note in the store for the other members (`#notes`), and warns in `patina status`.
 *
 * Restoring the writes is left to the operator.
 */
import { SharedRuns } from "../shared-runs.ts";
import { CheckTiming } from "./check-timing.ts";
import { CheckpointScan } from "./checkpoint-scan.ts";
import { LossNotes } from "./loss-notes.ts";
import { MissingBranches } from "./missing-branches.ts";
import type { LostWritesWatchOptions } from "./watch-options.ts";

export class LostWritesWatch {
  readonly #options: LostWritesWatchOptions;
  readonly #timing: CheckTiming;
  /** Keeps the runs of `#check` from overlapping. */
  readonly #checks = new SharedRuns(async () => this.#check());
  readonly #scan: CheckpointScan;
  /** If iad-2 took a series of checkpoints, only the last one (the "tip") is tracked. */
  readonly #missing: MissingBranches;
  /**
   * While writes are missing, this also keeps the database from purging its records of deleted rows (tombstones).
   * Without them, restoring the missing writes could bring back rows that were deleted since.
   */
  readonly #notes: LossNotes;

  constructor(options: LostWritesWatchOptions) {
    this.#options = options;
    this.#timing = new CheckTiming(options);
    this.#scan = new CheckpointScan(options);
    this.#missing = new MissingBranches(options, this.#scan);
    this.#notes = new LossNotes(options, this.#missing);
  }

  /** Checks the backup if that is due, and then exchanges notes. Call it every few seconds. Never throws. */
  async doWhatIsDue(): Promise<void> {
    const { mayUseStore, onFailed } = this.#options;
    try {
      this.#scan.skipAnnounced(); // Checkpoints that this agent has heard of through replication need no check.
      // `mayUseStore` is false if this host was revoked, its CA was replaced, or the store belongs to another fleet.
      if (!mayUseStore()) return;

      // A check is due at startup. After that, the members take turns, but an agent checks more often while something
      // is wrong.
      if (this.#timing.takeDueCheck(this.#notes.areWritesMissing)) await this.#checks.run();

      // Notes are exchanged only after the latest check has succeeded.
      if (this.#timing.isPendingOrFailed) return;
      // `#check` reads the notes too, but this agent's turn is rare in a large cluster, so also read the notes hourly.
      if (this.#notes.isReadDue()) await this.#notes.readAndProtectTombstones();
      await this.#notes.writeNewNotes();
    } catch (thrown) {
      this.#timing.recordOutcome("failed");
      onFailed(thrown);
    }
  }

  /** Searches the newest checkpoints for writes that this agent lacks, and reads the other members' notes. */
  async #check(): Promise<void> {
    const { clock, onFailed } = this.#options;
    this.#timing.recordStart();
    const nowMs = await clock.nowMs();
    const newCheckpoints = await this.#scan.readNewManifests(nowMs);

    // Also check the tips from earlier checks, because their writes may have arrived since. After a restart, those tips
    // come from the local file that `saveTips` writes below.
    const candidates = [...newCheckpoints, ...this.#missing.tips];
    const isFirstCheck = !this.#scan.hasScanned;
    if (isFirstCheck) candidates.push(...(await this.#missing.readSavedTips()));
    this.#missing.update(await this.#scan.withMissingWrites(candidates, nowMs));
    await this.#notes.readAndProtectTombstones();

    this.#scan.markScanned(newCheckpoints, nowMs);
    this.#timing.recordOutcome("succeeded");
    await this.#missing.saveTips().catch(onFailed); // A full disk must not prevent the report of missing writes.
  }

  /**
   * Runs the first check, unless it has already succeeded. Throws the store's errors. Call this method before taking a
   * checkpoint. The scan looks only at the newest checkpoints, so a new checkpoint could hide an older checkpoint with
   * missing writes.
   */
  async ensureChecked(): Promise<void> {
    if (!this.#scan.hasScanned) await this.#checks.run();
  }

  /**
   * Makes the watch repeat its first check. Call this method when a checkpoint has disappeared. The store may then
   * differ from the store that was checked, for example because a volume was mounted late.
   */
  reset(): void {
    this.#scan.reset();
    this.#timing.makeDueNow();
  }

  /** The message for `patina status`, or undefined if all is well. It clears as soon as the missing writes arrive. */
  get fault(): string | undefined {
    const { replica, mayUseStore } = this.#options;
    const mayWarn = this.#notes.areWritesMissing && !replica.is("behind") && mayUseStore();
    return mayWarn ? this.#notes.warning() : undefined;
  }
}
