/**
 * Takes checkpoints (backups) of this agent's replica. A base has the whole database, and is written by a child
 * process. A delta has only the changes since an earlier checkpoint, its parent.
 *
 * Deltas have three levels: `d0` is taken every ten seconds, `d1` every five minutes, and `d2` hourly. The parent is
 * the newest checkpoint of the same or a higher level, and a base counts as the highest level.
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
import { removeGently } from "../remove-gently.ts";
import { SharedRuns } from "../shared-runs.ts";
import { DeltaParents } from "./delta-parents.ts";
import { factsOfCheckpoint, type Taker } from "./facts.ts";
import { SkippedBase } from "./skipped-base.ts";
import type { CheckpointWriterOptions } from "./writer-options.ts";

const IMAGE_FILE = "checkpoint-image.db";
const DELTA_FILE = "checkpoint-delta";

/**
 * Why no delta was taken:
 *
 * - `unchanged`: the parent already has all changes.
 * - `behind`: the parent has changes that this replica lacks.
 * - `base`: there is no usable parent, so the caller must take a base.
 */
export type NoDeltaReason = "unchanged" | "behind" | "base";

const NEEDS_BASE = "base";

export class CheckpointWriter {
  readonly #options: CheckpointWriterOptions;
  readonly #baseRuns = new SharedRuns(async () => this.#takeBase());
  readonly #skippedBase: SkippedBase;
  readonly #parents: DeltaParents;
  /** Callers may share the next base, which is manual if any of them is a user. */
  #isNextBaseManual = false;

  constructor(options: CheckpointWriterOptions) {
    this.#options = options;
    this.#skippedBase = new SkippedBase(options.objects);
    this.#parents = new DeltaParents(options);
  }

  get isTakingBase(): boolean {
    return this.#baseRuns.isRunning;
  }

  /**
   * First waits for any base that is in progress. Throws `disk-full`, `not-ready` if this replica is
   * incomplete, or `divergence` if replicas have the same transactions but different rows.
   */
  async takeBase({ isManual = false } = {}): Promise<Manifest> {
    this.#options.divergence.throwIfDiverged();
    this.#isNextBaseManual ||= isManual;
    return this.#baseRuns.run();
  }

  async #takeBase(): Promise<Manifest> {
    const { nodeDir, takeBase, objects, database, beforeTaking } = this.#options;
    const isManual = this.#isNextBaseManual;
    this.#isNextBaseManual = false;
    await beforeTaking?.();
    return withTempFile(join(nodeDir, IMAGE_FILE), async (imagePath) => {
      const roomBytes = await assertDiskSpace(nodeDir, leastImageBytes(database));
      const id = await takeBase({ imagePath, roomBytes, taker: this.#taker, isManual });
      return readManifest(objects, database.cluster.name, id);
    });
  }

  /**
   * Takes a delta, or returns the reason why none was taken. Throws `disk-full` or `divergence`. Calls must not
   * overlap, because deltas share a temporary file. A base may be taken concurrently.
   */
  async takeDelta(level: Level): Promise<Manifest | NoDeltaReason> {
    this.#options.divergence.throwIfDiverged();
    await this.#options.beforeTaking?.();
    return withTempFile(join(this.#options.nodeDir, DELTA_FILE), async (path) => this.#takeDelta(level, path));
  }

  async #takeDelta(level: Level, path: string): Promise<Manifest | NoDeltaReason> {
    const { deltas, objects, nodeDir } = this.#options;
    // The delta's size is not known yet, so this checks only that the disk's reserve is free.
    await assertDiskSpace(nodeDir, 0);
    const nowMs = await objects.now();

    // 1. Choose the parent. In the rare case that the parent builds on an outdated base, build on the newest base.
    const parent = await this.#parents.find(level, nowMs);
    if (parent === undefined) return NEEDS_BASE;
    const deltaOnNewerBase = await this.#trySwitchToNewerBase(parent, level, path, nowMs);
    if (deltaOnNewerBase !== undefined) return deltaOnNewerBase;

    // 2. Write to `path` all transactions except those that the parent has (`holdings`).
    const delta = await deltas.writeChangesSince(parent.holdings, path);
    if (delta.kind === "behind") return "behind";
    // The remaining failures mean that the parent is too old: either too much has changed since the parent, or the
    // tombstones of rows deleted since then have been purged.
    const isParentTooOld = delta.kind !== "delta";
    if (isParentTooOld) return level === "d1" ? this.#takeD0Instead(path, nowMs) : NEEDS_BASE;
    if (this.#maySkipUpload(delta.facts, level, parent, nowMs)) return "unchanged";

    // 3. Upload the delta, unless the parent has disappeared from the store.
    if (!(await this.#parents.existsInStore(parent))) return NEEDS_BASE;
    return this.#uploadDelta(path, delta.facts, level, parent);
  }

  /**
   * Whether the delta is a `d0` without changes. Even such a delta is uploaded once every `heartbeatMs`, and also if no
   * checkpoint has been announced. A base cannot contain its own announcement, so a cluster that has recovered from its
   * first base would otherwise keep reporting that it has no backup.
   */
  #maySkipUpload(delta: ImageFacts, level: Level, parent: Manifest, nowMs: number): boolean {
    const hasSameRows = delta.digest === parent.digest;
    const isHeartbeatDue = nowMs - parent.takenAtMs >= this.#options.heartbeatMs;
    return level === "d0" && hasSameRows && !isHeartbeatDue && this.#parents.isAnyAnnounced(nowMs);
  }

  /**
   * Takes a delta directly on the newest base, B, if `parent` builds on an older base, A. Returns undefined if this
   * switch is unnecessary or fails.
   *
   * `parent` builds on A if it was taken while B was still uploading. Without the switch, all later deltas would build
   * on A too. The new delta gets the level `d2`, so that deltas of every level can use it as their parent.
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
    const delta = base && (await deltas.writeChangesSince(base.holdings, path));
    if (base !== undefined && delta?.kind === "delta") return this.#uploadDelta(path, delta.facts, "d2", base);
    // The switch has failed. Deltas keep building on A, because a switch to yet another base might fail too. If this
    // replica only lacks some of B's transactions, the next delta tries again. If B is lost or too old, a retry cannot
    // succeed.
    const isWorthRetrying = delta?.kind === "behind";
    if (!isWorthRetrying) this.#skippedBase.stopChecking(id, level);
    await rm(path, { force: true });
    return undefined;
  }

  /**
   * Takes a `d0` in place of a `d1` whose parent is too old. A `d0` may still succeed, because it builds on the newest
   * checkpoint of any level. A `d2` has no such fallback, or chains would grow to thousands of short deltas.
   */
  async #takeD0Instead(path: string, nowMs: number): Promise<Manifest | NoDeltaReason> {
    await rm(path, { force: true });
    const parent = await this.#parents.find("d0", nowMs);
    if (parent === undefined) return NEEDS_BASE;
    const delta = await this.#options.deltas.writeChangesSince(parent.holdings, path);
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
 * Deletes the temporary files that a killed process has left behind. They may be as large as the database. Call it only
 * while no checkpoint is being taken.
 */
export async function removeCheckpointTempFiles(nodeDir: string): Promise<void> {
  for (const name of [IMAGE_FILE, DELTA_FILE]) await removeTempFile(join(nodeDir, name));
}

/** Runs `work`, and then deletes the file. It also deletes the file first, in case a killed process left it behind. */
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
