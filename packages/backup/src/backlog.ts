/**
 * Tracks since when an agent's changes have been waiting for a checkpoint. It compares the database's digest, a hash of
 * all rows, with the digest that the database had when the newest checkpoint was announced. For example, if the digest
 * first differs at 12:00:03, the backup is five seconds behind at 12:00:08.
 */
import {
  initialCheckpointOf,
  isFutureDated,
  listCheckpoints,
  type Manifest,
  type ObjectStore,
  partsOfId,
  readManifest,
} from "@patina/checkpoint";
import type { CheckpointNote, ReplicatedDatabase } from "@patina/database";

export interface BacklogOptions {
  readonly database: Pick<ReplicatedDatabase, "digest">;
  /** Reads the store's newest checkpoint, given the first announcement that this process sees. */
  readonly readNewest: (announced: string) => Promise<Pick<Manifest, "digest" | "takenAtMs">>;
  /** Called if that checkpoint cannot be read, in which case the backlog from before the start is unknown. */
  readonly onUnread: (error: unknown) => void;
}

const NO_CHECKPOINT = "";

export class Backlog {
  readonly #options: BacklogOptions;
  readonly #start: { readonly digest: string; readonly atMs: number };
  #storedAtMs = 0;
  #checkpointId = NO_CHECKPOINT;
  #checkpointDigest = "";
  #changedAtMs: number | undefined;

  constructor(options: BacklogOptions, nowMs: number) {
    this.#options = options;
    this.#start = { digest: options.database.digest(), atMs: nowMs };
  }

  /** The time of the checkpoint that `readNewest` found, or 0 before then. */
  get storedAtMs(): number {
    return this.#storedAtMs;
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
    const id = newest?.manifest ?? NO_CHECKPOINT;
    const digest = this.#options.database.digest();
    if (id !== this.#checkpointId) {
      // A new checkpoint is assumed to match the current data. But the first one that this process sees may predate
      // its start, so its real digest has to be read.
      if (this.#checkpointId === NO_CHECKPOINT) this.#findBacklogFromBeforeStart(id).catch(this.#options.onUnread);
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
  async #findBacklogFromBeforeStart(id: string): Promise<void> {
    const { digest, takenAtMs } = await this.#options.readNewest(id);
    this.#storedAtMs = takenAtMs;
    if (this.#checkpointId !== id || digest === this.#options.database.digest()) return;
    this.#checkpointDigest = digest;
    // If the process started with the checkpoint's data, as after a restore, no change is older than the process.
    this.#changedAtMs = digest === this.#start.digest ? Math.max(takenAtMs, this.#start.atMs) : takenAtMs;
  }
}

/**
 * Reads the newest checkpoint, which may be newer than the `announced` one. No checkpoint contains its own
 * announcement, so a restored database knows only of earlier checkpoints.
 */
export async function readNewestStored(
  objects: ObjectStore,
  { name, generation }: ReplicatedDatabase["cluster"],
  announced: string,
  nowMs: number,
): Promise<Manifest> {
  const parts = partsOfId(announced);
  const isOfThisGeneration = parts?.generation === generation;
  const listed = await listCheckpoints(objects, name, isOfThisGeneration ? parts : { generation });
  let id = listed.findLast((it) => it.generation === generation && !isFutureDated(it.takenAtMs, nowMs))?.id;
  if (!isOfThisGeneration) id ??= await initialCheckpointOf(objects, name, generation);
  return readManifest(objects, name, id ?? announced);
}
