/**
 * Detects that the backup has writes which this agent lacks. That happens if a disk was restored from an old snapshot,
 * or if the only member with those writes has died. The watch changes no rows. It warns in `patina status`, and tells
 * the other members by leaving a note in the object store.
 */
import { SharedRuns } from "../shared-runs.js";
import { CheckTiming } from "./check-timing.js";
import { CheckpointScan } from "./checkpoint-scan.js";
import { LossNotes } from "./loss-notes.js";
import { MissingBranches } from "./missing-branches.js";
import type { LostWritesWatchOptions } from "./watch-options.js";

export class LostWritesWatch {
  readonly #options: LostWritesWatchOptions;
  readonly #timing: CheckTiming;
  /** Keeps the runs of `#check` from overlapping. */
  readonly #checks = new SharedRuns(async () => this.#check());
  /** Reads the descriptions (manifests) of new checkpoints, and compares them with this agent's database. */
  readonly #scan: CheckpointScan;
  /** The checkpoints with missing writes. Of each series, only the last one (the tip, as in Git) is kept. */
  readonly #missing: MissingBranches;
  /**
   * Reads and writes the notes. While writes are missing, it also keeps the database from purging tombstones, without
   * which a restore of those writes could bring deleted rows back.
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
    const { isEntitled: mayUseStore, onFailed } = this.#options;
    try {
      this.#scan.skipAnnounced(); // Checkpoints that this agent has heard of through replication need no check.
      // Stay out of the store if this host was excluded from its cluster, or if the store is another fleet's.
      if (!mayUseStore()) return;

      // A check is due at startup, at this agent's turn among the members, and more often while something is wrong.
      if (this.#timing.takeDueCheck(this.#notes.areWritesMissing)) await this.#checks.run();

      // Notes are exchanged only after the latest check has succeeded.
      if (this.#timing.isPendingOrFailed) return;
      // Every check reads the others' notes. Checks are rare in a large cluster, so the notes are also read hourly.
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

    // Earlier findings are checked again, since their writes may have arrived. A local file keeps them over a restart.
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
   * Runs the first check unless it is done, and throws store errors. Call it before taking a checkpoint, which would
   * become the newest, and so hide the checkpoint with the missing writes from the scan.
   */
  async ensureChecked(): Promise<void> {
    if (!this.#scan.hasScanned) await this.#checks.run();
  }

  /**
   * Starts over. Call it when a checkpoint has disappeared, because this may no longer be the store that was checked,
   * as when a volume is mounted late.
   */
  reset(): void {
    this.#scan.reset();
    this.#timing.makeDueNow();
  }

  /** The message for `patina status`, or undefined if all is well. It clears as soon as the missing writes arrive. */
  get fault(): string | undefined {
    const { hasSynced, isEntitled: mayUseStore } = this.#options;
    const mayWarn = this.#notes.areWritesMissing && hasSynced() && mayUseStore();
    return mayWarn ? this.#notes.warning() : undefined;
  }
}
