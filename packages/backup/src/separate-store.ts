/**
 * Notices that the members' checkpoints do not arrive in this agent's object store. Each agent may then have a store of its own, such as a
 * directory on its disk, and the region could not be restored from any of them.
 */
import { manifestKey, type ObjectStore, partsOfId } from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/database";

export interface SeparateStoreOptions {
  readonly objects: Pick<ObjectStore, "head" | "url">;
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly notes: () => readonly CheckpointNote[];
  /** The number of other members that answer. */
  readonly others: () => number;
  /** The object store's time. */
  readonly nowMs: () => number;
}

const LOOK_EVERY_MS = 30_000;
/** In a larger cluster each member looks less often, since each look costs money. */
const LOOKING_AT_ONCE = 15;
/** Members take turns, so the newest checkpoint is at times this agent's own, and finding one does not show that the stores are the same. */
const MISSED_FOR_MS = 10 * 60_000;

export class SeparateStore {
  readonly #options: SeparateStoreOptions;
  #lookedMs = -Infinity;
  #missing: { readonly checkpoint: string; readonly atMs: number } | undefined;

  constructor(options: SeparateStoreOptions) {
    this.#options = options;
  }

  /** Looks for the newest checkpoint that the members know, unless it was looked for lately. Throws as the object store does. */
  async look(): Promise<void> {
    const { objects, cluster, notes, others, nowMs } = this.#options;
    const now = nowMs();
    if (now - this.#lookedMs < LOOK_EVERY_MS * Math.max(1, others() / LOOKING_AT_ONCE)) return;
    this.#lookedMs = now;
    const own = notes().filter((note) => partsOfId(note.manifest)?.generation === cluster.generation);
    const newest = own
      .filter(({ level }) => level !== "verified")
      .toSorted((a, b) => a.atMs - b.atMs)
      .at(-1);
    if (newest === undefined) return;
    const isThere = (await objects.head(manifestKey(cluster.name, newest.manifest))) !== undefined;
    if (!isThere) this.#missing = { checkpoint: newest.manifest, atMs: now };
    else if (now - (this.#missing?.atMs ?? -Infinity) > MISSED_FOR_MS) this.#missing = undefined;
  }

  /** The fault in words; undefined without one. */
  get fault(): string | undefined {
    if (this.#missing === undefined) return undefined;
    const { objects } = this.#options;
    return `members took checkpoint ${this.#missing.checkpoint}, but ${objects.url} lacks it: all agents of a cluster need the same checkpoint.store. If they have it, the store has lost data (ops/runbooks/lost-bucket.md). This finding clears after ${MISSED_FOR_MS / 60_000} minutes in which new checkpoints arrive`;
  }
}
