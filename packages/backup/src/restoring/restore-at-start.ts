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
import { asAppError } from "@patina/base";
import { completeRestore, DATABASE_FILE, isWorthWaitingFor, type ObjectStore } from "@patina/checkpoint";
import { DataDir } from "@patina/data-dir";
import { FIRST_GENERATION, generationToBegin, seedGenerationIfStoreEmpty } from "./choose-generation.js";
import { restoreEmptyNode, replaceOldGeneration } from "./join-generation.js";
import type { StartOptions } from "./start-options.js";
import { startWithoutStore } from "./start-without-store.js";
import { StartingNode } from "./starting-node.js";
import { answerWithin, hintWhileWaiting } from "./store-wait.js";

/** The pause between attempts to reach the store doubles from the minimum to the maximum. */
const RETRY_MIN_MS = 250;

const RETRY_MAX_MS = 10_000;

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
  const toRestore = await answerWithin(generationToBegin(start, objects, localGeneration), timeoutMs, objects);
  if (toRestore === undefined) return localGeneration ?? FIRST_GENERATION;
  if (toRestore.generation === FIRST_GENERATION) {
    // An emptied store looks like a new region's, but the seeds (the peers to join) may be in a later generation.
    const seedGeneration = await seedGenerationIfStoreEmpty(start, objects);
    if (seedGeneration !== undefined) return seedGeneration;
  }
  node.attemptedGeneration = toRestore.generation; // If the restore fails, the node must not start with older data.
  if (localGeneration === undefined) await restoreEmptyNode(start, objects, toRestore);
  else await replaceOldGeneration(start, objects, toRestore, localGeneration);
  return toRestore.generation;
}

function isFatal(start: StartOptions, node: StartingNode, thrown: unknown): boolean {
  // A caller that sets this timeout promises to keep checking the store after the start.
  const checksStoreLater = start.lookWithinMs !== undefined;
  if (node.hasUsableData && checksStoreLater) return false;
  return !isWorthWaitingFor(thrown);
}
