/**
 * If a checkpoint has writes that only a restore can bring back, the agent that notices leaves a note under `lost/` in
 * the object store. The note informs the other members, and makes a restore consider that checkpoint however many
 * newer ones follow. This class reads and writes those notes.
 */
import { type LostWrites, noteLostWrites, readLostWrites } from "@patina/checkpoint";
import { holdsWrites } from "./held-writes.js";
import { lossMessage, toLossNote } from "./loss-message.js";
import type { MissingBranches } from "./missing-branches.js";
import type { LostWritesWatchOptions } from "./watch-options.js";

/**
 * Every member reads the notes this often, because in a large cluster it seldom checks the backup itself. It must learn
 * of lost writes before it purges its tombstones, which are kept for two hours.
 */
const READ_NOTES_EVERY_MS = 3_600_000;

export class LossNotes {
  readonly #options: LostWritesWatchOptions;
  /** The series of checkpoints (branches) in which this agent found missing writes. A tip is the last of a series. */
  readonly #ownFindings: MissingBranches;
  /** The notes whose writes this agent lacks. */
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
    const { clock, takesTurns: checksPeriodically } = this.#options;
    return checksPeriodically && Math.abs(clock.estimateMs() - this.#readAtMs) >= READ_NOTES_EVERY_MS;
  }

  async readAndProtectTombstones(): Promise<void> {
    const { objects, database, clock } = this.#options;
    const notes = await readLostWrites(objects, database.cluster.name, database.cluster.generation);
    this.#notes = notes.filter((note) => !holdsWrites(database, note));
    this.#readAtMs = clock.estimateMs();
    // Keep old tombstones while writes are missing. Those writes may update a row that was deleted here, and without
    // its tombstone, a restore would bring the row back.
    database.deletions.keepsOldTombstones = this.areWritesMissing;
  }

  async writeNewNotes(): Promise<void> {
    if (!this.#options.hasSynced()) return; // The running members may still supply the writes.
    await this.#ownFindings.findIdleBranches(); // Rules out the branches whose writes changed no row.
    for (const tip of this.#ownFindings.withStatus("lost")) {
      if (this.#notes.some(({ id }) => id === tip.id)) continue;
      await noteLostWrites(this.#options.objects, tip, "ahead"); // It is ahead of the members, rather than damaged.
      this.#notes = [toLossNote(tip), ...this.#notes];
    }
  }
}
