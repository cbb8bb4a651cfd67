/**
 * Detects that the backup has writes which this agent lacks. That happens if a disk was restored from an old snapshot,
 * or if the only member with those writes has died. The watch changes no rows. It warns in `patina status`, and tells
 * the other members by leaving a "loss note" in the object store.
 *
 * A series of checkpoints with missing writes is a branch, and its last checkpoint is its tip, as in Git.
 */
import { type LostWrites, noteLostWrites, readLostWrites } from "@patina/checkpoint";
import { CheckTurns } from "../schedule/check-turns.js";
import { SharedRuns } from "../shared-runs.js";
import { CheckpointScan } from "./checkpoint-scan.js";
import { holdsWrites } from "./held-writes.js";
import { lossMessage, toLossNote } from "./loss-message.js";
import { MissingBranches } from "./missing-branches.js";
import type { LostWritesWatchOptions } from "./watch-options.js";

/** The interval between checks while writes are missing, or after a check has failed. */
const CHECK_AGAIN_MS = 30_000;

/** With more members than this, each one checks proportionally less often, because store requests cost money. */
const CHECKS_PER_INTERVAL_MAX = 15;

/**
 * Every member reads the notes this often, because it seldom has its turn in a large cluster. It must learn of lost
 * writes before it purges its tombstones, which are kept for two hours.
 */
const READ_NOTES_EVERY_MS = 3_600_000;

export class LostWritesWatch {
  readonly #options: LostWritesWatchOptions;
  /** The members take turns to check, in a five-minute rotation. */
  readonly #turns: CheckTurns;
  /** Keeps the runs of `#check` from overlapping. */
  readonly #checks = new SharedRuns(async () => this.#check());
  readonly #scan: CheckpointScan;
  readonly #branches: MissingBranches;
  /** When the latest check began, whether or not it succeeded. Undefined makes a check due at once. */
  #checkStartedAtMs: number | undefined;
  /** Set by a failure and during a check, and cleared when a check succeeds. */
  #isCheckIncomplete = false;
  /** The notes under `lost/` whose writes this agent lacks. */
  #lossNotes: readonly LostWrites[] = [];
  #notesReadAtMs = 0;

  constructor(options: LostWritesWatchOptions) {
    this.#options = options;
    this.#turns = new CheckTurns(options.database.cluster.name, options.self, options.others);
    this.#scan = new CheckpointScan(options);
    this.#branches = new MissingBranches(options, this.#scan);
  }

  /** Call it every few seconds. Never throws. */
  async doWhatIsDue(): Promise<void> {
    const { clock, isEntitled, takesTurns: checksPeriodically, onFailed } = this.#options;
    try {
      this.#scan.skipAnnounced(); // Saves the requests for checkpoints that members have announced to this agent.
      if (!isEntitled()) return; // This host was excluded from its cluster, or the store is another fleet's.
      if (this.#takeTurnOrRetry(clock.estimateMs())) await this.#checks.run();
      if (this.#isCheckIncomplete) return;
      if (checksPeriodically && this.#isTimeToReadNotes()) await this.#readNotesAndProtectTombstones();
      await this.#writeLossNotes();
    } catch (thrown) {
      this.#isCheckIncomplete = true;
      onFailed(thrown);
    }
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
    this.#checkStartedAtMs = undefined;
  }

  /** The message for `patina status`, or undefined if all is well. It clears as soon as the missing writes arrive. */
  get fault(): string | undefined {
    const { hasSynced, isEntitled } = this.#options;
    const mayWarn = this.#areWritesMissing && hasSynced() && isEntitled();
    return mayWarn ? lossMessage(this.#options, this.#branches, this.#lossNotes) : undefined;
  }

  get #areWritesMissing(): boolean {
    return this.#branches.tips.length > 0 || this.#lossNotes.length > 0;
  }

  /**
   * A check is due at startup and at this agent's turn, which this call uses up. It is also repeated after a pause
   * while checks fail or writes are missing.
   */
  #takeTurnOrRetry(nowMs: number): boolean {
    const hasTurn = this.#options.takesTurns && this.#turns.take(nowMs);
    if (this.#checkStartedAtMs === undefined || hasTurn) return true;
    const needsRetry = this.#isCheckIncomplete || this.#areWritesMissing;
    if (!needsRetry) return false;
    const pauseMs = CHECK_AGAIN_MS * Math.max(1, this.#options.others().length / CHECKS_PER_INTERVAL_MAX);
    return Math.abs(nowMs - this.#checkStartedAtMs) >= pauseMs;
  }

  #isTimeToReadNotes(): boolean {
    return Math.abs(this.#options.clock.estimateMs() - this.#notesReadAtMs) >= READ_NOTES_EVERY_MS;
  }

  /** Searches the newest checkpoints for writes that this agent lacks, and reads the other members' loss notes. */
  async #check(): Promise<void> {
    const { clock, onFailed } = this.#options;
    this.#checkStartedAtMs = clock.estimateMs();
    this.#isCheckIncomplete = true; // This stays set if any of the requests below throws.
    const nowMs = await clock.nowMs();
    const newManifests = await this.#scan.readNewManifests(nowMs);
    // Check the known tips again. The first check gets them from the file that the previous process left.
    const candidates = [...newManifests, ...this.#branches.tips];
    if (!this.#scan.hasScanned) candidates.push(...(await this.#branches.readSavedTips()));
    this.#branches.update(await this.#scan.withMissingWrites(candidates, nowMs));
    await this.#readNotesAndProtectTombstones();
    this.#scan.markScanned(newManifests, nowMs);
    this.#isCheckIncomplete = false;
    await this.#branches.saveTips().catch(onFailed); // A full disk must not prevent the report of missing writes.
  }

  async #readNotesAndProtectTombstones(): Promise<void> {
    const { objects, database, clock } = this.#options;
    const notes = await readLostWrites(objects, database.cluster.name, database.cluster.generation);
    this.#lossNotes = notes.filter((note) => !holdsWrites(database, note));
    this.#notesReadAtMs = clock.estimateMs();
    // Keep old tombstones while writes are missing. Those writes may update a row that was deleted here, and without
    // its tombstone, a restore would bring the row back.
    database.deletions.keepsOldTombstones = this.#areWritesMissing;
  }

  /**
   * Writes a note for each branch whose writes only a restore can bring back. The note informs the other members, and
   * makes a restore consider that checkpoint however many newer ones follow.
   */
  async #writeLossNotes(): Promise<void> {
    if (!this.#options.hasSynced()) return;
    await this.#branches.findIdleBranches(); // Rules out the branches whose writes changed no row.
    for (const tip of this.#branches.withStatus("lost")) {
      if (this.#lossNotes.some(({ id }) => id === tip.id)) continue;
      await noteLostWrites(this.#options.objects, tip, "ahead");
      this.#lossNotes = [toLossNote(tip), ...this.#lossNotes];
    }
  }
}
