/**
 * Reads and writes the notes with which members tell each other of lost writes. Suppose that a partitioned host backs
 * up its writes in a checkpoint, and then dies. No running member has those writes, so only a restore can bring them
 * back. The agent that finds the checkpoint leaves a note in the object store, under `lost/`. The note warns the other
 * members, and makes a restore consider the checkpoint however many newer checkpoints follow.
 */
import { type LostWrites, noteLostWrites, readLostWrites } from "@patina/checkpoint";
import { holdsWrites } from "./held-writes.ts";
import { lossMessage, toLossNote } from "./loss-message.ts";
import type { MissingBranches } from "./missing-branches.ts";
import type { LostWritesWatchOptions } from "./watch-options.ts";

/**
 * How often a member reads the notes. It must learn of lost writes within two hours, or it purges the records of
 * deleted rows (tombstones) that restoring those writes would need.
 */
const READ_NOTES_EVERY_MS = 3_600_000;

export class LossNotes {
  readonly #options: LostWritesWatchOptions;
  /** The result of this agent's own check of the backup. Its `tips` are checkpoints with writes that it lacks. */
  readonly #ownFindings: MissingBranches;
  /** The notes, from any member, about writes that this agent lacks. */
  #notes: readonly LostWrites[] = [];
  #readAtMs = 0;

  constructor(options: LostWritesWatchOptions, ownFindings: MissingBranches) {
    this.#options = options;
    this.#ownFindings = ownFindings;
  }

  get areWritesMissing(): boolean {
    return this.#ownFindings.tips.length > 0 || this.#notes.length > 0;
  }

  warning(): string | undefined {
    return lossMessage(this.#options, this.#ownFindings, this.#notes);
  }

  isReadDue(): boolean {
    const { clock, takesTurns: hasBackupSchedule } = this.#options;
    // With `Math.abs`, a clock that was set far back does not suspend the reads.
    return hasBackupSchedule && Math.abs(clock.estimateMs() - this.#readAtMs) >= READ_NOTES_EVERY_MS;
  }

  async readAndProtectTombstones(): Promise<void> {
    const { objects, database, clock } = this.#options;
    const notes = await readLostWrites(objects, database.cluster.name, database.cluster.generation);
    this.#notes = notes.filter((note) => !holdsWrites(database, note));
    this.#readAtMs = clock.estimateMs();
    // Keep old tombstones while writes are missing. Suppose that a missing write updated a row, and the running members
    // later deleted the row. Without the row's tombstone, restoring the write would bring the row back.
    database.deletions.keepsOldTombstones = this.areWritesMissing;
  }

  async writeNewNotes(): Promise<void> {
    if (!this.#options.replica.may("update-records")) return; // The running members may still supply the writes.
    // A checkpoint needs a note only if its missing writes changed a row, and its host can no longer supply them.
    // `findIdleBranches` determines which checkpoints changed rows, and `withStatus("lost")` applies both conditions.
    await this.#ownFindings.findIdleBranches();
    for (const checkpoint of this.#ownFindings.withStatus("lost")) {
      if (this.#notes.some(({ id }) => id === checkpoint.id)) continue;
      // The note gives the cause: the checkpoint is `ahead` of the running members, rather than damaged.
      await noteLostWrites(this.#options.objects, checkpoint, "ahead");
      this.#notes = [toLossNote(checkpoint), ...this.#notes];
    }
  }
}
