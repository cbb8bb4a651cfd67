/**
 * Takes checkpoints (backups) of this agent's replica. A base has the whole database, and is written by a child
 * process. A delta has only the changes since an earlier checkpoint, its parent. Deltas have three levels: `d0` is
 * taken every ten seconds, `d1` every five minutes, and `d2` hourly.
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import {
  assertDiskSpace,
  tryReadManifest,
  type Level,
  type Manifest,
  readManifest,
  takeCheckpoint,
} from "@patina/checkpoint";
import { type ImageFacts, leastImageBytes } from "@patina/database";
import { removeGently } from "../remove-gently.js";
import { SharedRuns } from "../shared-runs.js";
import { DeltaParents } from "./delta-parents.js";
import { factsOfCheckpoint, type Taker } from "./facts.js";
import { SkippedBase } from "./skipped-base.js";
import type { CheckpointWriterOptions } from "./writer-options.js";

const IMAGE_FILE = "checkpoint-image.db";
const DELTA_FILE = "checkpoint-delta";

/**
 * Why no delta was taken:
 *
 * - `unchanged`: the newest checkpoint already has all changes.
 * - `behind`: the newest checkpoint has changes that this replica lacks.
 * - `base`: there is no checkpoint that a delta can build on, so a base is needed.
 */
export type NoDeltaReason = "unchanged" | "behind" | "base";

const NEEDS_BASE = "base";

export class CheckpointWriter {
  readonly #options: CheckpointWriterOptions;
  readonly #baseRuns = new SharedRuns(async () => this.#takeBase());
  readonly #skippedBase: SkippedBase;
  readonly #parents: DeltaParents;

  constructor(options: CheckpointWriterOptions) {
    this.#options = options;
    this.#skippedBase = new SkippedBase(options.objects);
    this.#parents = new DeltaParents(options);
  }

  get isTakingBase(): boolean {
    return this.#baseRuns.isRunning;
  }

  /**
   * Takes a base. If one is already in progress, the call waits for it and takes another. Throws `disk-full`,
   * `not-ready` while this replica is incomplete, and `divergence` while replicas differ.
   */
  async base(): Promise<Manifest> {
    this.#options.divergence.refuse(); // Throws only while replicas differ.
    return this.#baseRuns.run();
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
    return withTempFile(join(this.#options.nodeDir, DELTA_FILE), async (path) => this.#takeDelta(level, path));
  }

  async #takeDelta(level: Level, path: string): Promise<Manifest | NoDeltaReason> {
    const { deltas, objects, nodeDir } = this.#options;
    // The delta's size is not known yet, so this checks only that the disk's reserve is free.
    await assertDiskSpace(nodeDir, 0);
    const nowMs = await objects.now();

    // 1. Choose the parent. In the rare case that it builds on an outdated base, use the newest base instead.
    const parent = await this.#parents.find(level, nowMs);
    if (parent === undefined) return NEEDS_BASE;
    const deltaOnNewerBase = await this.#trySwitchToNewerBase(parent, level, path, nowMs);
    if (deltaOnNewerBase !== undefined) return deltaOnNewerBase;

    // 2. Write to `path` all transactions except those that the parent has (`holdings`).
    const delta = await deltas.takeDelta(parent.holdings, path);
    if (delta.kind === "behind") return "behind";
    // Any other failure means that the delta would be too long, or would miss deletions whose tombstones were purged.
    const isParentTooOld = delta.kind !== "delta";
    if (isParentTooOld) return level === "d1" ? this.#takeD0Instead(path, nowMs) : NEEDS_BASE;
    if (this.#maySkipUpload(delta.facts, level, parent, nowMs)) return "unchanged";

    // 3. Upload the file, unless its parent has disappeared.
    if (!(await this.#parents.existsInStore(parent))) return NEEDS_BASE;
    return this.#uploadDelta(path, delta.facts, level, parent);
  }

  /** A ten-second delta without changes is skipped, except once every `heartbeatMs`. */
  #maySkipUpload(delta: ImageFacts, level: Level, parent: Manifest, nowMs: number): boolean {
    const hasSameRows = delta.digest === parent.digest;
    const isHeartbeatDue = nowMs - parent.takenAtMs >= this.#options.heartbeatMs;
    return level === "d0" && hasSameRows && !isHeartbeatDue;
  }

  /**
   * Suppose that `parent` was taken while base B was still uploading, and so builds on the older base A. All later
   * deltas would then skip B too. To prevent that, this takes a delta directly on B, with the level `d2` so that deltas
   * of every level build on it. Returns undefined if that is unnecessary or impossible.
   */
  async #trySwitchToNewerBase(
    parent: Manifest,
    level: Level,
    path: string,
    nowMs: number,
  ): Promise<Manifest | undefined> {
    const { objects, deltas } = this.#options;
    const id = this.#parents.newestBaseId(nowMs);
    if (id === undefined || !(await this.#skippedBase.isSkipped(id, parent, level))) return undefined;
    const base = await tryReadManifest(objects, parent.cluster, id);
    const delta = base && (await deltas.takeDelta(base.holdings, path));
    if (base !== undefined && delta?.kind === "delta") return this.#uploadDelta(path, delta.facts, "d2", base);
    // The switch has failed, so deltas keep building on A, since taking yet another base might do no better. A retry
    // helps if this replica merely lacks some of B's transactions, but not if B is lost or tombstones were purged.
    const isWorthRetrying = delta?.kind === "behind";
    if (!isWorthRetrying) this.#skippedBase.settle(id, level); // Stops further attempts on this base at this level.
    await rm(path, { force: true });
    return undefined;
  }

  /**
   * Replaces a `d1` whose parent is too old with a `d0`, whose parent is the most recent checkpoint. This is not done
   * for a `d2`, because chains would then grow to thousands of short deltas.
   */
  async #takeD0Instead(path: string, nowMs: number): Promise<Manifest | NoDeltaReason> {
    await rm(path, { force: true });
    const parent = await this.#parents.find("d0", nowMs);
    if (parent === undefined) return NEEDS_BASE;
    const delta = await this.#options.deltas.takeDelta(parent.holdings, path);
    const canUpload = delta.kind === "delta" && (await this.#parents.existsInStore(parent));
    return canUpload ? this.#uploadDelta(path, delta.facts, "d0", parent) : NEEDS_BASE;
  }

  get #taker(): Taker {
    const { database, nodeId: node, authority, version } = this.#options;
    return { node, origin: database.origin, authority: authority?.(), version };
  }

  async #uploadDelta(path: string, delta: ImageFacts, level: Level, parent: Manifest): Promise<Manifest> {
    const { objects, database } = this.#options;
    const facts = factsOfCheckpoint(delta, this.#taker, { level, atMs: await objects.now(), parent });
    return takeCheckpoint({ objects, cluster: database.cluster.name, path, facts });
  }
}

/**
 * Deletes the temporary files of a killed process, which may be as large as the database. No checkpoint may be in
 * progress.
 */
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
