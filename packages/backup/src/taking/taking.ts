/**
 * Takes checkpoints of this agent's replica. A base has the whole database, and a delta has the changes since an
 * earlier checkpoint, its parent. This file chooses a delta's parent, and manages the temporary files, while
 * `due-checkpoints.ts` decides when to call it. The delta levels are `d0` (every ten seconds), `d1` (five minutes) and
 * `d2` (hourly).
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import {
  assertDiskSpace,
  tryReadManifest,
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
import { type CheckpointNote, type ImageFacts, leastImageBytes, type ReplicatedDatabase } from "@patina/database";
import type { DeltaThread } from "./delta-thread.js";
import type { BaseRequest } from "./base.js";
import type { Divergence } from "./divergence.js";
import { factsOfCheckpoint, type Taker } from "./facts.js";
import { SkippedBase } from "./skipped-base.js";
import { removeGently } from "../remove-gently.js";
import { SharedRuns } from "../shared-runs.js";

const IMAGE_FILE = "checkpoint-image.db";
const DELTA_FILE = "checkpoint-delta";
/**
 * If no checkpoint has been announced, the store is searched this far back for a parent. After a longer gap, a base is
 * due anyway.
 */
const PARENT_WITHIN_MS = 86_400_000;

export interface CheckpointWriterOptions {
  readonly objects: ObjectStore;
  readonly database: ReplicatedDatabase;
  readonly deltas: DeltaThread;
  /** Takes a base in a child process, and returns its id. */
  readonly takeBase: (request: Pick<BaseRequest, "imagePath" | "roomBytes" | "taker">) => Promise<string>;
  readonly nodeDir: string;
  readonly nodeId: string;
  /** Returns the CA that issued this node's current certificate. */
  readonly authority?: () => string | undefined;
  readonly version: string;
  /** How often a delta is taken while nothing changes. */
  readonly heartbeatMs: number;
  /** Tells whether replicas differ, or have differed since a base was taken. */
  readonly divergence: Pick<Divergence, "refuse" | "isSound">;
  /** Awaited before each checkpoint. */
  readonly beforeTaking?: () => Promise<void>;
  /** Called if an announced checkpoint's manifest is missing from the object store or damaged. */
  readonly onVanished: (id: string) => void;
}

/**
 * Why no delta was taken:
 *
 * - `unchanged`: the newest checkpoint already has all changes.
 * - `behind`: the newest checkpoint has changes that this replica lacks.
 * - `base`: there is no checkpoint that a delta can build on, so a base is needed.
 */
export type NoDeltaReason = "unchanged" | "behind" | "base";

export class CheckpointWriter {
  readonly #options: CheckpointWriterOptions;
  readonly #bases = new SharedRuns(async () => this.#takeBase());
  readonly #skipped: SkippedBase;
  /** Caches the last parent's manifest for the next delta. */
  #parent: Manifest | undefined;

  constructor(options: CheckpointWriterOptions) {
    this.#options = options;
    this.#skipped = new SkippedBase(options.objects);
  }

  get isTakingBase(): boolean {
    return this.#bases.isRunning;
  }

  /**
   * Takes a base. If one is already in progress, the call waits for it and takes another. Throws `disk-full`,
   * `not-ready` while this replica is incomplete, and `divergence` while replicas differ.
   */
  async base(): Promise<Manifest> {
    this.#options.divergence.refuse();
    return this.#bases.run();
  }

  async #takeBase(): Promise<Manifest> {
    const { nodeDir, takeBase, objects, database, beforeTaking } = this.#options;
    await beforeTaking?.();
    return withTempFile(join(nodeDir, IMAGE_FILE), async (imagePath) => {
      const roomBytes = await assertDiskSpace(nodeDir, leastImageBytes(database));
      const id = await takeBase({ imagePath, roomBytes, taker: this.#taker });
      return readManifest(objects, database.cluster.name, id);
    });
  }

  /**
   * Takes a delta on top of the newest checkpoint of this level or a longer one. Calls must not overlap, because deltas
   * share a temporary file, but a base may be taken concurrently. Throws `disk-full`, and `divergence` while replicas
   * differ.
   */
  async delta(level: Level): Promise<Manifest | NoDeltaReason> {
    this.#options.divergence.refuse();
    await this.#options.beforeTaking?.();
    return withTempFile(join(this.#options.nodeDir, DELTA_FILE), async (path) => {
      const { deltas, objects, heartbeatMs, nodeDir } = this.#options;
      // The delta's size is not known yet, so this checks only that the disk's reserve is free.
      await assertDiskSpace(nodeDir, 0);
      const nowMs = await objects.now();
      const parent = await this.#parentOf(level, nowMs);
      if (parent === undefined) return "base";
      const onNewBase = await this.#afterSkippedBase(parent, level, path, nowMs);
      if (onNewBase !== undefined) return onNewBase;
      const delta = await deltas.takeDelta(parent.holdings, path);
      if (delta.kind === "behind") return "behind";
      // Tombstones have been purged since the parent, so the delta would miss deletions. A five-minute delta then
      // builds on the newest checkpoint instead. An hourly delta needs a new base, or chains would grow to thousands of
      // short deltas.
      if (delta.kind !== "delta") return level === "d1" ? this.#takeShortDeltaInstead(path, nowMs) : "base";
      const hasSameRows = delta.facts.digest === parent.digest;
      if (hasSameRows && level === "d0" && nowMs - parent.takenAtMs < heartbeatMs) return "unchanged";
      return (await this.#existsInStore(parent)) ? this.#take(path, delta.facts, level, parent) : "base";
    });
  }

  /**
   * If the deltas have skipped the newest base (see `skipped-base.ts`), takes a delta on that base, and otherwise
   * returns undefined. The delta is a `d2`, so that later deltas of every level build on it.
   */
  async #afterSkippedBase(parent: Manifest, level: Level, path: string, nowMs: number): Promise<Manifest | undefined> {
    const { objects, deltas } = this.#options;
    const id = this.#announcedParents("base", nowMs).at(-1)?.manifest;
    if (id === undefined || !(await this.#skipped.isSkipped(id, parent, level))) return undefined;
    const base = await tryReadManifest(objects, parent.cluster, id);
    const delta = base && (await deltas.takeDelta(base.holdings, path));
    if (base !== undefined && delta?.kind === "delta") return this.#take(path, delta.facts, "d2", base);
    // If this replica is merely behind the base, the next delta tries again. Otherwise the base is lost, or tombstones
    // have been purged since it was taken. Another base might do no better, so the old chain continues.
    if (delta?.kind !== "behind") this.#skipped.settle(id, level);
    await rm(path, { force: true });
    return undefined;
  }

  /**
   * Checks that the parent still exists. If an operator has emptied the bucket, a delta would be useless, and a base is
   * needed.
   */
  async #existsInStore({ id }: Manifest): Promise<boolean> {
    const { objects, database, onVanished } = this.#options;
    if ((await objects.head(manifestKey(database.cluster.name, id))) !== undefined) return true;
    this.#parent = undefined;
    onVanished(id);
    return false;
  }

  async #takeShortDeltaInstead(path: string, nowMs: number): Promise<Manifest | NoDeltaReason> {
    await rm(path, { force: true });
    const parent = await this.#parentOf("d0", nowMs);
    if (parent === undefined) return "base";
    const delta = await this.#options.deltas.takeDelta(parent.holdings, path);
    const isFit = delta.kind === "delta" && (await this.#existsInStore(parent));
    return isFit ? this.#take(path, delta.facts, "d0", parent) : "base";
  }

  /** Whether a delta of this level may follow the checkpoint. Nothing can follow a checkpoint dated in the future. */
  #canBeParent(id: string, level: Level, nowMs: number): boolean {
    const parts = partsOfId(id);
    if (parts === undefined || isFutureDated(parts.takenAtMs, nowMs)) return false;
    // `LEVELS` runs from the longest interval (the base) to the shortest.
    const isLongEnough = LEVELS.indexOf(parts.level) <= LEVELS.indexOf(level);
    return parts.generation === this.#options.database.cluster.generation && isLongEnough;
  }

  /** Returns the announced checkpoints on which a delta of this level may build, oldest first. */
  #announcedParents(level: Level, nowMs: number): CheckpointNote[] {
    return this.#options.database.checkpoints
      .list()
      .filter((note) => note.level !== "verified" && this.#canBeParent(note.manifest, level, nowMs))
      .sort((a, b) => a.atMs - b.atMs);
  }

  /**
   * Returns the newest checkpoint of this generation with this level or a longer one. Undefined means that a base is
   * needed: there is no such checkpoint, it is unreadable, or replicas have diverged since the last base.
   */
  async #parentOf(level: Level, nowMs: number): Promise<Manifest | undefined> {
    const { objects, database, divergence, onVanished } = this.#options;
    const { name, generation } = database.cluster;
    const announced = this.#announcedParents(level, nowMs);
    if (!divergence.isSound(announced.findLast((note) => note.level === "base")?.atMs ?? 0)) return undefined;
    const id =
      announced.at(-1)?.manifest ??
      (await listCheckpoints(objects, name, { generation, takenAtMs: nowMs - PARENT_WITHIN_MS })).findLast((it) =>
        this.#canBeParent(it.id, level, nowMs),
      )?.id;
    if (id === undefined) return undefined;
    if (this.#parent?.id === id) return this.#parent;
    this.#parent = await tryReadManifest(objects, name, id);
    if (this.#parent === undefined) onVanished(id);
    return this.#parent;
  }

  get #taker(): Taker {
    const { database, nodeId: node, authority, version } = this.#options;
    return { node, origin: database.origin, authority: authority?.(), version };
  }

  async #take(path: string, delta: ImageFacts, level: Level, parent: Manifest): Promise<Manifest> {
    const { objects, database } = this.#options;
    const facts = factsOfCheckpoint(delta, this.#taker, { level, atMs: await objects.now(), parent });
    return takeCheckpoint({ objects, cluster: database.cluster.name, path, facts });
  }
}

/** Deletes the temporary files of a killed process, which may be as large as the database. No checkpoint may be in progress. */
export async function removeCheckpointTempFiles(nodeDir: string): Promise<void> {
  for (const name of [IMAGE_FILE, DELTA_FILE]) await removeTempFile(join(nodeDir, name));
}

/** Deletes the file before and after the work, since a killed process may have left one. */
async function withTempFile<T>(path: string, work: (path: string) => Promise<T>): Promise<T> {
  await removeTempFile(path);
  try {
    return await work(path);
  } finally {
    await removeTempFile(path);
  }
}

/** Deletes a file together with its SQLite journals. SQLite would otherwise apply an old journal to the next image. */
async function removeTempFile(path: string): Promise<void> {
  await removeGently(path);
  for (const ending of ["-journal", "-wal", "-shm"]) await rm(path + ending, { force: true });
}
