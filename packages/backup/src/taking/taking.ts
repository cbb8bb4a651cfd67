/** Takes checkpoints of this agent's copy: a base with everything, or a delta with the changes since an earlier checkpoint. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import {
  assertDiskSpace,
  ifReadable,
  isFutureDated,
  type Level,
  LEVELS,
  listCheckpoints,
  type Manifest,
  manifestKey,
  type ObjectStore,
  partsOfId,
  readManifest,
  takeCheckpoint,
} from "@patina/checkpoint";
import { type CheckpointNote, type ImageFacts, leastImageBytes, type SqliteStore } from "@patina/database";
import type { DeltaThread } from "./delta-thread.js";
import type { BaseRequest } from "./base.js";
import type { Divergence } from "./divergence.js";
import { factsOfCheckpoint, type Taker } from "./facts.js";
import { SkippedBase } from "./skipped-base.js";
import { removeGently } from "../remove-gently.js";
import { SharedRuns } from "../shared-runs.js";

const IMAGE_FILE = "checkpoint-image.db";
const DELTA_FILE = "checkpoint-delta";
/** A member that knows of no checkpoint looks so far back in the store. Otherwise a base is due in any case. */
const PARENT_WITHIN_MS = 86_400_000;

export interface TakingOptions {
  readonly objects: ObjectStore;
  readonly store: SqliteStore;
  readonly deltas: DeltaThread;
  /** Returns the checkpoint's id. */
  readonly takeBase: (request: Pick<BaseRequest, "imagePath" | "roomBytes" | "taker">) => Promise<string>;
  readonly nodeDir: string;
  readonly nodeId: string;
  /** The authority behind this node's present certificate. */
  readonly authority?: () => string | undefined;
  readonly version: string;
  /** How often a delta is taken while nothing changes. */
  readonly heartbeatMs: number;
  /** Whether copies differ, or did since a base was taken. */
  readonly divergence: Pick<Divergence, "refuse" | "isSound">;
  /** Awaited before each checkpoint. */
  readonly beforeTaking?: () => Promise<void>;
  /** Members know this checkpoint, but the object store lacks its manifest, or has damaged it. */
  readonly onVanished: (id: string) => void;
}

/**
 * `unchanged`: the newest checkpoint has all changes. `behind`: it has changes that this copy lacks. `base`: no delta can
 * follow it, so a base is needed.
 */
export type Untaken = "unchanged" | "behind" | "base";

export class Taking {
  readonly #options: TakingOptions;
  readonly #bases = new SharedRuns(async () => this.#takeBase());
  readonly #skipped: SkippedBase;
  /** Caches the last parent's manifest for the next delta. */
  #parent: Manifest | undefined;

  constructor(options: TakingOptions) {
    this.#options = options;
    this.#skipped = new SkippedBase(options.objects);
  }

  get isTakingBase(): boolean {
    return this.#bases.isRunning;
  }

  /**
   * A call during a running base gets the next one. Throws `disk-full`, `not-ready` while this copy is incomplete, and `divergence` while
   * copies differ.
   */
  async base(): Promise<Manifest> {
    this.#options.divergence.refuse();
    return this.#bases.run();
  }

  async #takeBase(): Promise<Manifest> {
    const { nodeDir, takeBase, objects, store, beforeTaking } = this.#options;
    await beforeTaking?.();
    return withoutTrace(join(nodeDir, IMAGE_FILE), async (imagePath) => {
      const roomBytes = await assertDiskSpace(nodeDir, leastImageBytes(store));
      const id = await takeBase({ imagePath, roomBytes, taker: this.#taker });
      return readManifest(objects, store.cluster.name, id);
    });
  }

  /**
   * A delta since the newest checkpoint of this level or a longer one. Call it once at a time, since deltas share a file; a base may be
   * taken meanwhile. Throws `disk-full`, and `divergence` while copies differ.
   */
  async delta(level: Level): Promise<Manifest | Untaken> {
    this.#options.divergence.refuse();
    await this.#options.beforeTaking?.();
    return withoutTrace(join(this.#options.nodeDir, DELTA_FILE), async (path) => {
      const { deltas, objects, heartbeatMs, nodeDir } = this.#options;
      await assertDiskSpace(nodeDir, 0);
      const nowMs = await objects.now();
      const parent = await this.#parentOf(level, nowMs);
      if (parent === undefined) return "base";
      const onNewBase = await this.#afterSkippedBase(parent, level, path, nowMs);
      if (onNewBase !== undefined) return onNewBase;
      const delta = await deltas.takeDelta(parent.holdings, path);
      if (delta.kind === "behind") return "behind";
      // Members have forgotten deletions since the parent. A five-minute delta then follows the newest checkpoint instead. An
      // hourly one needs a base, or chains of short deltas would grow to thousands.
      if (delta.kind !== "delta") return level === "d1" ? this.#shorter(path, nowMs) : "base";
      const isEqual = delta.facts.digest === parent.digest;
      if (isEqual && level === "d0" && nowMs - parent.takenAtMs < heartbeatMs) return "unchanged";
      return (await this.#isThere(parent)) ? this.#take(path, delta.facts, level, parent) : "base";
    });
  }

  /** An hourly delta, since those of all levels then follow it. Undefined if the deltas have not skipped the newest base. */
  async #afterSkippedBase(parent: Manifest, level: Level, path: string, nowMs: number): Promise<Manifest | undefined> {
    const { objects, deltas } = this.#options;
    const id = this.#noted("base", nowMs).at(-1)?.manifest;
    if (id === undefined || !(await this.#skipped.isSkipped(id, parent, level))) return undefined;
    const base = await ifReadable(objects, parent.cluster, id);
    const delta = base && (await deltas.takeDelta(base.holdings, path));
    if (base !== undefined && delta?.kind === "delta") return this.#take(path, delta.facts, "d2", base);
    // Members have forgotten deletions since the base, or it is lost. Another base might fare no better, so the old chain goes on.
    if (delta?.kind !== "behind") this.#skipped.settle(id, level);
    await rm(path, { force: true });
    return undefined;
  }

  /** If an operator emptied the bucket, deltas would follow a missing checkpoint. Then a new base is needed. */
  async #isThere({ id }: Manifest): Promise<boolean> {
    const { objects, store, onVanished } = this.#options;
    if ((await objects.head(manifestKey(store.cluster.name, id))) !== undefined) return true;
    this.#parent = undefined;
    onVanished(id);
    return false;
  }

  async #shorter(path: string, nowMs: number): Promise<Manifest | Untaken> {
    await rm(path, { force: true });
    const parent = await this.#parentOf("d0", nowMs);
    if (parent === undefined) return "base";
    const delta = await this.#options.deltas.takeDelta(parent.holdings, path);
    const isFit = delta.kind === "delta" && (await this.#isThere(parent));
    return isFit ? this.#take(path, delta.facts, "d0", parent) : "base";
  }

  /** Whether a delta of this level may follow the checkpoint. Nothing can follow a checkpoint dated in the future. */
  #isFit(id: string, level: Level, nowMs: number): boolean {
    const parts = partsOfId(id);
    if (parts === undefined || isFutureDated(parts.takenAtMs, nowMs)) return false;
    const isLongEnough = LEVELS.indexOf(parts.level) <= LEVELS.indexOf(level);
    return parts.generation === this.#options.store.cluster.generation && isLongEnough;
  }

  /** Oldest first. */
  #noted(level: Level, nowMs: number): CheckpointNote[] {
    return this.#options.store.checkpoints
      .list()
      .filter((note) => note.level !== "verified" && this.#isFit(note.manifest, level, nowMs))
      .sort((a, b) => a.atMs - b.atMs);
  }

  /** The newest checkpoint of this generation with this level or a longer one. */
  async #parentOf(level: Level, nowMs: number): Promise<Manifest | undefined> {
    const { objects, store, divergence, onVanished } = this.#options;
    const { name, generation } = store.cluster;
    const noted = this.#noted(level, nowMs);
    if (!divergence.isSound(noted.findLast((note) => note.level === "base")?.atMs ?? 0)) return undefined;
    const id =
      noted.at(-1)?.manifest ??
      (await listCheckpoints(objects, name, { generation, takenAtMs: nowMs - PARENT_WITHIN_MS })).findLast((it) =>
        this.#isFit(it.id, level, nowMs),
      )?.id;
    if (id === undefined) return undefined;
    if (this.#parent?.id === id) return this.#parent;
    this.#parent = await ifReadable(objects, name, id);
    if (this.#parent === undefined) onVanished(id);
    return this.#parent;
  }

  get #taker(): Taker {
    const { store, nodeId: node, authority, version } = this.#options;
    return { node, origin: store.origin, authority: authority?.(), version };
  }

  async #take(path: string, delta: ImageFacts, level: Level, parent: Manifest): Promise<Manifest> {
    const { objects, store } = this.#options;
    const facts = factsOfCheckpoint(delta, this.#taker, { level, atMs: await objects.now(), parent });
    return takeCheckpoint({ objects, cluster: store.cluster.name, path, facts });
  }
}

/** Deletes the temporary files of a killed process, which may be as large as the database. No checkpoint may be in progress. */
export async function removeUntaken(nodeDir: string): Promise<void> {
  for (const name of [IMAGE_FILE, DELTA_FILE]) await removeTaken(join(nodeDir, name));
}

/** Deletes the file before and after the work, since a killed process may have left one. */
async function withoutTrace<T>(path: string, work: (path: string) => Promise<T>): Promise<T> {
  await removeTaken(path);
  try {
    return await work(path);
  } finally {
    await removeTaken(path);
  }
}

/** SQLite would otherwise take an old journal for a part of the next image. */
async function removeTaken(path: string): Promise<void> {
  await removeGently(path);
  for (const ending of ["-journal", "-wal", "-shm"]) await rm(path + ending, { force: true });
}
