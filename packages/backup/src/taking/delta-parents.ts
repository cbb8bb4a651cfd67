/**
 * Chooses a delta's parent. A delta is a checkpoint that holds only the changes since its parent. Checkpoints have four
 * levels, from the longest interval to the shortest: `base` (a full copy), `d2` (hourly), `d1` (every five minutes) and
 * `d0` (every ten seconds). The parent is the newest checkpoint whose level has the same or a longer interval. For
 * example, a `d1` never builds on a `d0`, so a restore can skip all `d0` deltas before the `d1`.
 *
 * Members announce their checkpoints in a replicated table, so the choice normally needs no listing of the store.
 */
import {
  tryReadManifest,
  isFutureDated,
  type Level,
  LEVELS,
  listCheckpoints,
  type Manifest,
  manifestKey,
  partsOfId,
} from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/database";
import type { CheckpointWriterOptions } from "./writer-options.ts";

/**
 * If no checkpoint has been announced, the store is searched this far back for a parent. After a longer gap, a base is
 * due anyway.
 */
const PARENT_WITHIN_MS = 86_400_000;

export class DeltaParents {
  readonly #options: CheckpointWriterOptions;
  /** Caches the last parent's manifest for the next delta. */
  #cachedParent: Manifest | undefined;

  constructor(options: CheckpointWriterOptions) {
    this.#options = options;
  }

  /** Returns the parent for a delta of this level, or undefined if the caller must take a new base instead. */
  async find(level: Level, nowMs: number): Promise<Manifest | undefined> {
    const { objects, database, divergence, onVanished } = this.#options;
    const announced = this.#announcedParents(level, nowMs);
    const baseTakenAtMs = announced.findLast((note) => note.level === "base")?.atMs ?? 0;
    // Replicas have diverged if they have the same transactions but different rows. A base that was taken before the
    // divergence was found may contain the wrong rows, so no further delta may build on that base.
    const hasDivergedSinceBase = !divergence.allowsDeltaOnBaseFrom(baseTakenAtMs);
    if (hasDivergedSinceBase || database.keyRepair.needsBase) return undefined;
    const id = announced.at(-1)?.manifest ?? (await this.#searchStore(level, nowMs));
    if (id === undefined) return undefined;
    if (this.#cachedParent?.id === id) return this.#cachedParent;
    this.#cachedParent = await tryReadManifest(objects, database.cluster.name, id);
    if (this.#cachedParent === undefined) onVanished(id);
    return this.#cachedParent;
  }

  /** Whether a member has announced any checkpoint on which a delta may build. */
  isAnyAnnounced(nowMs: number): boolean {
    return this.#announcedParents("d0", nowMs).length > 0;
  }

  newestBaseId(nowMs: number): string | undefined {
    return this.#announcedParents("base", nowMs).at(-1)?.manifest;
  }

  /**
   * Whether the parent is still in the store. An operator may have emptied the bucket, and a delta without its parent
   * cannot be restored. A missing parent is also reported through `onVanished`.
   */
  async existsInStore({ id }: Manifest): Promise<boolean> {
    const { objects, database, onVanished } = this.#options;
    if ((await objects.head(manifestKey(database.cluster.name, id))) !== undefined) return true;
    this.#cachedParent = undefined;
    onVanished(id);
    return false;
  }

  /** Returns the announced checkpoints on which a delta of this level may build, oldest first. */
  #announcedParents(level: Level, nowMs: number): CheckpointNote[] {
    // Each note is one announcement, whose `manifest` is a checkpoint's id. A `verified` note announces a test restore.
    return this.#options.database.checkpoints
      .list()
      .filter((note) => note.level !== "verified" && this.#canBeParent(note.manifest, level, nowMs))
      .sort((a, b) => a.atMs - b.atMs);
  }

  async #searchStore(level: Level, nowMs: number): Promise<string | undefined> {
    const { objects, database } = this.#options;
    const { name, generation } = database.cluster;
    const recent = await listCheckpoints(objects, name, { generation, takenAtMs: nowMs - PARENT_WITHIN_MS });
    return recent.findLast(({ id }) => this.#canBeParent(id, level, nowMs))?.id;
  }

  /** Whether a delta of this level may build on the checkpoint `id`. A future-dated checkpoint is never a parent. */
  #canBeParent(id: string, level: Level, nowMs: number): boolean {
    const parts = partsOfId(id);
    if (parts === undefined || isFutureDated(parts.takenAtMs, nowMs)) return false;
    // `LEVELS` runs from the longest interval (the base) to the shortest.
    const isLongEnough = LEVELS.indexOf(parts.level) <= LEVELS.indexOf(level);
    // Each restore by an operator starts a new generation, which does not build on earlier checkpoints.
    const isSinceLastRestore = parts.generation === this.#options.database.cluster.generation;
    return isSinceLastRestore && isLongEnough;
  }
}
