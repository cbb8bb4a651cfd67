/**
 * Detects that the members of a cluster do not share one object store, for example because each has a directory on its
 * own disk. The region could then not be restored from any of them. Members announce their checkpoints in the
 * replicated database, so the agent regularly checks that the newest announced checkpoint exists in its own store.
 */
import { isFutureDated, manifestKey, type ObjectStore, partsOfId } from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/database";

export interface SeparateStoreOptions {
  readonly objects: Pick<ObjectStore, "head" | "url">;
  readonly cluster: { readonly name: string; readonly generation: number };
  /** Returns the members' announcements. An announcement's `manifest` is the checkpoint's id. */
  readonly notes: () => readonly CheckpointNote[];
  /** The number of other members that answer. */
  readonly others: () => number;
  /** The object store's time. */
  readonly nowMs: () => number;
  /** A monotonic clock for measuring intervals, because the store's time can step in either direction. */
  readonly monotonicMs: () => number;
}

const CHECK_EVERY_MS = 30_000;
/** With more members than this, each one checks proportionally less often, because store requests cost money. */
const CHECKS_PER_INTERVAL_MAX = 15;
/**
 * The problem clears only after this long without a missing checkpoint. One successful check proves nothing, because
 * the newest checkpoint is sometimes this agent's own.
 */
const MISSED_FOR_MS = 10 * 60_000;

export class SeparateStoreWatch {
  readonly #options: SeparateStoreOptions;
  #checkedAtMs = -Infinity;
  #missing: { readonly checkpoint: string; readonly atMs: number } | undefined;

  constructor(options: SeparateStoreOptions) {
    this.#options = options;
  }

  /** Checks that the newest announced checkpoint exists, unless that was checked recently. Store errors are thrown. */
  async check(): Promise<void> {
    const { objects, cluster, notes, others, nowMs, monotonicMs } = this.#options;
    const now = monotonicMs();
    if (now - this.#checkedAtMs < CHECK_EVERY_MS * Math.max(1, others() / CHECKS_PER_INTERVAL_MAX)) return;
    this.#checkedAtMs = now;
    const generationNotes = notes().filter((note) => partsOfId(note.manifest)?.generation === cluster.generation);
    // Skip `verified` notes, which announce test restores. Also skip notes that are dated in the future, as happens
    // when the clock is set back. Such a note would stay the newest, and no later checkpoint would be checked.
    const newest = generationNotes
      .filter(({ level, atMs }) => level !== "verified" && !isFutureDated(atMs, nowMs()))
      .toSorted((a, b) => a.atMs - b.atMs)
      .at(-1);
    if (newest === undefined) return;
    const isThere = (await objects.head(manifestKey(cluster.name, newest.manifest))) !== undefined;
    if (!isThere) this.#missing = { checkpoint: newest.manifest, atMs: now };
    else if (now - (this.#missing?.atMs ?? -Infinity) > MISSED_FOR_MS) this.#missing = undefined;
  }

  /** The message for `patina status`, or undefined if all is well. */
  get fault(): string | undefined {
    if (this.#missing === undefined) return undefined;
    const { objects } = this.#options;
    return `members took checkpoint ${this.#missing.checkpoint}, but ${objects.url} lacks it: all agents of a cluster need the same checkpoint.store. If they have it, the store has lost data (ops/runbooks/lost-bucket.md). This finding clears after ${MISSED_FOR_MS / 60_000} minutes in which new checkpoints arrive`;
  }
}
