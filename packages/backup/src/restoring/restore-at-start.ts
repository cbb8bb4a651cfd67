/**
 * Decides at startup whether an agent keeps its data or restores it from the backup. It restores if it has no data, or
 * if an operator's restore has opened a newer generation (the numbered period between two such restores). A lost node,
 * a lost region and a rolled-back region therefore all recover by simply starting their agents.
 *
 * Each attempt asks the object store for the current generation, and restores it if necessary (`startWithStore`). If
 * the store fails, `startWithoutStore` decides whether the node starts anyway, or waits for the next attempt.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { type AppError, asAppError } from "@patina/base";
import { completeRestore, DATABASE_FILE, isWorthWaitingFor, type ObjectStore } from "@patina/checkpoint";
import { DataDir } from "@patina/data-dir";
import { generationIn } from "@patina/database";
import { FIRST_GENERATION, generationToBegin, seedGenerationIfStoreEmpty } from "./choose-generation.js";
import { takeGenerationOverMarker } from "./generation-over-marker.js";
import { restoreEmptyNode, replaceOldGeneration } from "./join-generation.js";
import type { StartOptions } from "./start-options.js";
import { answerWithin, hintWhileWaiting } from "./store-wait.js";

/** The pause between attempts to reach the store doubles from the minimum to the maximum. */
const RETRY_MIN_MS = 250;

const RETRY_MAX_MS = 10_000;

/**
 * On its first attempt, an empty node turns to its seeds after this time, because a hanging store takes minutes to
 * fail. Later attempts have no such timeout, so that a slow store can still restore a lost region.
 */
const ASK_SEEDS_AFTER_MS = 15_000;

/**
 * Prepares the data directory, and returns the generation in which to create the database if there is none. Throws
 * `data-dir-in-use`, `disk-full`, `checkpoint-damaged`, `store-foreign`, and other errors that need an operator.
 */
export async function prepareDataDir(start: StartOptions): Promise<number> {
  const { objects, nodeDir } = start;
  await completeRestore(nodeDir); // Finishes a restore that was killed between its two renames.
  if (objects === undefined) {
    // No backup is configured. An existing database knows its own generation, so the result does not matter for it.
    if (existsSync(join(nodeDir, DATABASE_FILE))) return FIRST_GENERATION;
    return (await start.generationAtSeeds?.()) ?? FIRST_GENERATION;
  }
  DataDir.assertUnused(nodeDir);
  const node = new StartingNode(start, objects);
  for (let pauseMs = RETRY_MIN_MS; ; pauseMs = Math.min(2 * pauseMs, RETRY_MAX_MS)) {
    try {
      return await node.startWithStore({ isFirstAttempt: pauseMs === RETRY_MIN_MS });
    } catch (thrown) {
      const canRecover = node.canStartDespiteAnyError || isWorthWaitingFor(thrown);
      if (!canRecover) throw thrown;
      const error = asAppError(thrown);
      const generation = await node.startWithoutStore(error);
      if (generation !== "must-wait") return generation;
      const wait = { code: error.code, reason: error.message, hint: hintWhileWaiting(error) };
      start.say("cannot read checkpoints: this node has no usable data, and waits for the store", wait);
      start.onWaiting?.(wait);
      await delay(pauseMs);
    }
  }
}

/** Remembers between attempts what the node has found on its disk and in the store. */
class StartingNode {
  readonly #start: StartOptions;
  readonly #objects: ObjectStore;
  /** The generation of the node's database, if it has one. */
  readonly #localGeneration: number | undefined;
  readonly #isEmpty: boolean;
  /** Whether the previous process exited because it learned that the cluster was restored. */
  readonly #expectsNewGeneration: boolean;
  /** The generation that an attempt has begun to restore, if any got that far. */
  #attemptedGeneration: number | undefined;

  constructor(start: StartOptions, objects: ObjectStore) {
    this.#start = start;
    this.#objects = objects;
    this.#localGeneration = generationIn(start.databasePath ?? join(start.nodeDir, DATABASE_FILE));
    this.#isEmpty = this.#localGeneration === undefined;
    this.#expectsNewGeneration = takeGenerationOverMarker(start.nodeDir);
  }

  /** Whether the node is known to need a checkpoint, and so must not start with what it has. */
  get #mustRestore(): boolean {
    const isConfiguredToRestore = this.#isEmpty && this.#start.bootstrap;
    const hasUnfinishedRestore = this.#attemptedGeneration !== undefined;
    return isConfiguredToRestore || hasUnfinishedRestore;
  }

  /**
   * True if the node has usable data, and the agent will keep checking the store after it has started. An agent that
   * does so sets `lookWithinMs`, which limits how long its start waits for the store.
   */
  get canStartDespiteAnyError(): boolean {
    const hasUsableData = !this.#isEmpty && !this.#mustRestore;
    return hasUsableData && this.#start.lookWithinMs !== undefined;
  }

  /** Makes one attempt, and returns the generation in which the node starts. */
  async startWithStore({ isFirstAttempt }: { readonly isFirstAttempt: boolean }): Promise<number> {
    const start = this.#start;
    const objects = this.#objects;
    const localGeneration = this.#localGeneration;
    const timeoutMs = this.#storeTimeoutMs(isFirstAttempt);
    const toRestore = await answerWithin(generationToBegin(start, objects, localGeneration), timeoutMs, objects);
    if (toRestore === undefined) return localGeneration ?? FIRST_GENERATION;
    if (toRestore.generation === FIRST_GENERATION) {
      // An emptied store looks like a new region's, but the seeds may be in a later generation.
      const seedGeneration = await seedGenerationIfStoreEmpty(start, objects);
      if (seedGeneration !== undefined) return seedGeneration;
    }
    this.#attemptedGeneration = toRestore.generation;
    if (localGeneration === undefined) await restoreEmptyNode(start, objects, toRestore);
    else await replaceOldGeneration(start, objects, toRestore, localGeneration);
    return toRestore.generation;
  }

  /** How long to wait for the store to name the current generation. Undefined means no limit. */
  #storeTimeoutMs(isFirstAttempt: boolean): number | undefined {
    if (this.#mustRestore) {
      const hasSeedsToAsk = this.#start.generationAtSeeds !== undefined;
      return isFirstAttempt && hasSeedsToAsk ? ASK_SEEDS_AFTER_MS : undefined;
    }
    // A node without current data waits, because it would otherwise miss a restore whenever the store is slow.
    if (this.#isEmpty || this.#expectsNewGeneration) return undefined;
    return this.#start.lookWithinMs;
  }

  /** Returns the generation in which the node starts although the store has failed. */
  async startWithoutStore(error: AppError): Promise<number | "must-wait"> {
    // Copying from the seeds is safe only because the store will later reveal any restore that they have missed.
    // A store that the fleet has moved away from will never do so.
    if (this.#mustRestore && error.code === "object-store-moved") return "must-wait";

    // An empty node starts in the generation of its running seeds, and copies their data.
    if (this.#isEmpty) {
      const seedGeneration = await this.#start.generationAtSeeds?.();
      // Never follow the seeds into an older generation than the store has already reported.
      const oldestAllowed = this.#attemptedGeneration ?? FIRST_GENERATION;
      if (seedGeneration !== undefined && seedGeneration >= oldestAllowed) {
        this.#reportStartWithoutStore(seedGeneration, error);
        return seedGeneration;
      }
    }
    // The node retries indefinitely, because without the store it cannot tell a lost region from a new one.
    if (this.#mustRestore) return "must-wait";

    // Any other node starts with what it has.
    const generation = this.#localGeneration ?? FIRST_GENERATION;
    this.#reportStartWithoutStore(generation, error);
    return generation;
  }

  #reportStartWithoutStore(generation: number, { code, message: reason }: AppError): void {
    const how = this.#isEmpty ? `empty in generation ${generation}` : `with generation ${generation}, as it is`;
    this.#start.say(`cannot read checkpoints: this node starts ${how}`, { code, reason });
    this.#start.onUnread?.(reason);
  }
}
