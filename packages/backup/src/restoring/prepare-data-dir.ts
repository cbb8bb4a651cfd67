/**
 * Decides at startup whether a node keeps its data or restores it. A node restores if it has no data, or data of an
 * older generation. A lost node, a lost region and a rolled-back region therefore all recover by starting their agents.
 *
 *   1. Find the generation to join, or start without the store if it fails.   this file
 *   2. Choose checkpoints that lose no write, or copy from the seeds.         restore-generation.ts
 *   3. Leave out the checkpoints that the members would reject.               trust.ts
 *   4. Download, verify and merge the chosen checkpoints.                     restore-chains.ts
 *   5. Keep what must survive from the old data, and swap the directories.    stage.ts
 *   6. If the backup is damaged, wait and try again.                          wait-for-restorable.ts
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { AppError, asAppError } from "@patina/base";
import {
  assertNoBackupBeside,
  checkOwnership,
  type CurrentGeneration,
  DATABASE_FILE,
  enclosingUrl,
  findNewerGeneration,
  finishInterruptedRestore,
  foreignStoreError,
  isOutage,
  isWorthWaitingFor,
  listCheckpoints,
  type ObjectStore,
  openObjectStore,
} from "@patina/checkpoint";
import { DataDir } from "@patina/data-dir";
import { generationIn } from "@patina/database";
import { stageGeneration } from "./restore-generation.ts";
import { adoptStage } from "./stage.ts";
import type { StartOptions } from "./start-options.ts";

const FIRST_GENERATION = 1;

/** The pause between attempts to reach the store doubles from the minimum to the maximum. */
const RETRY_MIN_MS = 250;

const RETRY_MAX_MS = 10_000;

const ASK_SEEDS_AFTER_MS = 15_000;

/**
 * Prepares the data directory, and returns the generation in which to create the database if there is none. Throws
 * `data-dir-in-use`, `disk-full`, `checkpoint-damaged`, `store-foreign`, and other errors that need an operator.
 */
export async function prepareDataDir(start: StartOptions): Promise<number> {
  const { objects, nodeDir } = start;
  // The previous process may have been killed while it swapped the old and new directories.
  await finishInterruptedRestore(nodeDir);
  if (objects === undefined) {
    // No backup is configured. If a database exists, the result is unused, because the database stores its generation.
    if (existsSync(join(nodeDir, DATABASE_FILE))) return FIRST_GENERATION;
    return (await start.generationAtSeeds?.()) ?? FIRST_GENERATION;
  }
  DataDir.assertUnused(nodeDir);
  const node = new StartingNode(start);
  for (let pauseMs = RETRY_MIN_MS; ; pauseMs = Math.min(2 * pauseMs, RETRY_MAX_MS)) {
    try {
      const isFirstAttempt = pauseMs === RETRY_MIN_MS;
      return await startWithStore(start, objects, node, node.storeTimeoutMs(isFirstAttempt));
    } catch (thrown) {
      if (isFatal(start, node, thrown)) throw thrown;
      const error = asAppError(thrown);
      const generation = await startWithoutStore(start, node, error);
      if (generation !== "must-wait") return generation;
      const wait = { code: error.code, reason: error.message, hint: hintWhileWaiting(error) };
      start.say("cannot read checkpoints: this node has no usable data, and waits for the store", wait);
      start.onWaiting?.(wait);
      await delay(pauseMs);
    }
  }
}

/** Makes one attempt, and returns the generation in which the node starts. */
async function startWithStore(
  start: StartOptions,
  objects: ObjectStore,
  node: StartingNode,
  timeoutMs: number | undefined,
): Promise<number> {
  const { localGeneration } = node;
  const toRestore = await withStoreTimeout(
    findGenerationToRestore(start, objects, localGeneration),
    timeoutMs,
    objects,
  );
  // The node keeps its data. Only a node with data gets this result, so `??` merely satisfies the type checker.
  if (toRestore === undefined) return localGeneration ?? FIRST_GENERATION;
  if (toRestore.generation === FIRST_GENERATION) {
    const seedGeneration = await seedGenerationIfStoreEmpty(start, objects);
    if (seedGeneration !== undefined) return seedGeneration;
  }
  // If the restore fails, the node must not start with its older data.
  node.attemptedGeneration = toRestore.generation;
  const stage = await stageGeneration(start, objects, toRestore, localGeneration);
  if (stage !== undefined) {
    const adopted = await adoptStage(start, stage, toRestore.operatorRestore);
    start.onAdopted?.(adopted, toRestore);
  }
  if (stage?.newest === undefined) start.say("this node starts empty: it copies everything from the other members", {});
  return toRestore.generation;
}

/** Whether the node cannot start without the store, and waiting would not fix the error, as with a wrong key. */
function isFatal(start: StartOptions, node: StartingNode, thrown: unknown): boolean {
  const checksStoreLater = start.lookWithinMs !== undefined;
  if (node.hasUsableData && checksStoreLater) return false;
  return !isWorthWaitingFor(thrown);
}

/** Tells a node that may start without the store from one that needs a checkpoint. */
class StartingNode {
  readonly #start: StartOptions;
  /** The generation of the node's database, if it has one. */
  readonly localGeneration: number | undefined;
  /** The caller sets this when it begins to restore a generation. It stays set if that attempt fails. */
  attemptedGeneration: number | undefined;

  constructor(start: StartOptions) {
    this.#start = start;
    this.localGeneration = generationIn(start.databasePath ?? join(start.nodeDir, DATABASE_FILE));
  }

  get isEmpty(): boolean {
    return this.localGeneration === undefined;
  }

  /** Whether the node is known to need a checkpoint, and so must not start with what it has. */
  get mustRestore(): boolean {
    const isConfiguredToRestore = this.isEmpty && this.#start.bootstrap;
    const hasUnfinishedRestore = this.attemptedGeneration !== undefined;
    return isConfiguredToRestore || hasUnfinishedRestore;
  }

  get hasUsableData(): boolean {
    return !this.isEmpty && !this.mustRestore;
  }

  /** How long to wait for the store to name the current generation. Undefined means no limit. */
  storeTimeoutMs(isFirstAttempt: boolean): number | undefined {
    // The usual restart: the node's data seems current, so the configured timeout applies.
    if (this.hasUsableData) return this.#start.lookWithinMs;

    // A hanging store takes minutes to fail, so a node that needs data turns to its seeds sooner.
    // It does so only once, so that a slow store can still restore a lost region.
    const hasSeeds = this.#start.generationAtSeeds !== undefined;
    if (this.mustRestore && hasSeeds && isFirstAttempt) return ASK_SEEDS_AFTER_MS;

    // With a timeout, a node without current data would miss a restore whenever the store is slow.
    return undefined;
  }
}

/**
 * Returns the generation to restore, or undefined if the agent keeps its data. `localGeneration` is undefined for an
 * agent without data. This function writes nothing, so the caller can safely abandon it after a timeout.
 */
async function findGenerationToRestore(
  { cluster, claimant: fleetIdentity }: StartOptions,
  objects: ObjectStore,
  localGeneration: number | undefined,
): Promise<CurrentGeneration | undefined> {
  const newerGeneration = await findNewerGeneration(objects, cluster, localGeneration ?? FIRST_GENERATION);
  const hasData = localGeneration !== undefined;
  if (hasData && newerGeneration === undefined) return undefined;

  // Never restore another fleet's backup.
  if (fleetIdentity && (await checkOwnership(objects, cluster, fleetIdentity)) === "foreign") {
    if (hasData) return undefined;
    throw foreignStoreError(objects, cluster);
  }
  // `patina join` checks this too, but a directory may not have been mounted yet.
  if (!hasData && enclosingUrl(objects.url) !== undefined)
    await assertNoBackupBeside(objects, cluster, openObjectStore);
  return newerGeneration ?? { generation: FIRST_GENERATION, operatorRestore: undefined };
}

/**
 * Returns the generation of the seeds, if the store has no checkpoint and the seeds are past
 * generation 1. Suppose that the store was emptied while the cluster was in generation 3. Until the members refill the
 * store, it looks like a new cluster's store, and a new agent would wrongly start in generation 1.
 */
async function seedGenerationIfStoreEmpty(start: StartOptions, objects: ObjectStore): Promise<number | undefined> {
  const { cluster, generationAtSeeds, say } = start;
  if (generationAtSeeds === undefined) return undefined;
  const hasCheckpoint = (await listCheckpoints(objects, cluster, undefined, 1)).length > 0;
  if (hasCheckpoint) return undefined;
  const generation = (await generationAtSeeds()) ?? FIRST_GENERATION;
  if (generation === FIRST_GENERATION) return undefined;
  say("the store has no checkpoint: this node starts empty, in the generation of its seeds", { generation });
  return generation;
}

/** Returns the generation in which a node starts although it cannot read the store. */
async function startWithoutStore(
  start: StartOptions,
  node: StartingNode,
  { code, message: reason }: AppError,
): Promise<number | "must-wait"> {
  const startIn = (generation: number): number => {
    const how = node.isEmpty ? `empty in generation ${generation}` : `with generation ${generation}, as it is`;
    start.say(`cannot read checkpoints: this node starts ${how}`, { code, reason });
    start.onUnread?.(reason);
    return generation;
  };

  // The seeds may have missed an operator's restore, but the node will learn of it once the store is back.
  if (node.isEmpty) {
    // After a move, the node would keep checking the old store, and so would never learn of a restore.
    if (node.mustRestore && code === "object-store-moved") return "must-wait";
    const seedGeneration = await start.generationAtSeeds?.();
    // If the store named generation 3 before it failed, do not join seeds that are still in generation 2.
    const oldestAllowed = node.attemptedGeneration ?? FIRST_GENERATION;
    if (seedGeneration !== undefined && seedGeneration >= oldestAllowed) return startIn(seedGeneration);
  }

  // A node that needs a checkpoint must wait. Only the store can show whether the region is new or has lost its data.
  if (node.mustRestore) return "must-wait";

  return startIn(node.localGeneration ?? FIRST_GENERATION);
}

const NO_SEED_HINT =
  "No seed has told this node the region's generation. If a member runs, add it to gossip.seeds: the node then copies its data instead.";

/**
 * Throws `object-store-timeout` unless `answer` settles within `ms`. An undefined `ms` means no timeout. The request
 * itself is not cancelled.
 */
export async function withStoreTimeout<T>(
  answer: Promise<T>,
  ms: number | undefined,
  { url }: ObjectStore,
): Promise<T> {
  if (ms === undefined) return answer;
  const answered = new AbortController();
  const timeout = delay(ms, undefined, { signal: answered.signal }).then(() => {
    throw new AppError("object-store-timeout", `${url} has not answered within ${ms} ms`);
  });
  return Promise.race([answer, timeout]).finally(() => answered.abort());
}

/**
 * If the store rejects this node, the error's own hint is the remedy. During an outage, which the operator may be
 * unable to fix, the hint also suggests copying from a seed.
 */
function hintWhileWaiting(error: AppError): string {
  if (error.hint === undefined) return error.code === "object-store-moved" ? "" : NO_SEED_HINT;
  return isOutage(error) ? `${error.hint} ${NO_SEED_HINT}` : error.hint;
}
