/**
 * Tracks since when an agent's changes have been waiting for a checkpoint. It compares the database's digest, a hash of
 * all rows, with the digest that the database had when the newest checkpoint was announced. For example, if the digest
 * first differs at 12:00:03, the backup is five seconds behind at 12:00:08.
 */
import type { CheckpointNote, ReplicatedDatabase } from "@patina/database";

export interface BacklogOptions {
  readonly database: Pick<ReplicatedDatabase, "digest">;
  /** Reads the digest of the checkpoint that was the newest when this process started. */
  readonly digestIn: (checkpoint: string) => Promise<string>;
  /** Called if that digest cannot be read, in which case the backlog from before the start is unknown. */
  readonly onUnread: (error: unknown) => void;
}

const NO_CHECKPOINT = "";

export class Backlog {
  readonly #options: BacklogOptions;
  #checkpointId = NO_CHECKPOINT;
  #checkpointDigest = "";
  #changedAtMs: number | undefined;

  constructor(options: BacklogOptions) {
    this.#options = options;
  }

  /** The newest checkpoint at the last `update`. */
  get checkpointId(): string {
    return this.#checkpointId;
  }

  /** When the data first differed from that checkpoint, or undefined while it matches. */
  get changedAtMs(): number | undefined {
    return this.#changedAtMs;
  }

  /** Call this regularly with the latest checkpoint that any member has announced, if there is one. */
  update(newest: CheckpointNote | undefined, nowMs: number): void {
    const { manifest: id = NO_CHECKPOINT, atMs = nowMs } = newest ?? {};
    const digest = this.#options.database.digest();
    if (id !== this.#checkpointId) {
      // A new checkpoint is assumed to match the current data. But the first one that this process sees may predate
      // its start, so its real digest has to be read.
      if (this.#checkpointId === NO_CHECKPOINT)
        this.#findBacklogFromBeforeStart(id, atMs).catch(this.#options.onUnread);
      this.#checkpointId = id;
      this.#checkpointDigest = digest;
    }
    if (digest === this.#checkpointDigest) this.#changedAtMs = undefined;
    else this.#changedAtMs ??= nowMs;
  }

  /**
   * After a restart, checks whether the previous process left changes that are not backed up. They have waited at most
   * since the newest checkpoint.
   */
  async #findBacklogFromBeforeStart(id: string, takenAtMs: number): Promise<void> {
    const digest = await this.#options.digestIn(id);
    if (this.#checkpointId !== id || digest === this.#options.database.digest()) return;
    this.#checkpointDigest = digest;
    this.#changedAtMs = takenAtMs;
  }
}
