/**
 * Decides at startup whether an agent keeps its data, or restores it from the backup in the object store.
 *
 * A cluster begins in generation 1, and each restore by an operator raises that number. An agent restores if it has no
 * data, or data of an older generation. A lost node, a lost region and a rolled-back region therefore all recover by
 * simply starting their agents.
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
    // A new node asks its seeds (the peers to join) for their generation, and otherwise assumes a new cluster.
    return (await start.generationAtSeeds?.()) ?? FIRST_GENERATION;
  }
  DataDir.assertUnused(nodeDir);
  const node = new StartingNode(start);
  for (let pauseMs = RETRY_MIN_MS; ; pauseMs = Math.min(2 * pauseMs, RETRY_MAX_MS)) {
    try {
      // A node that needs data gives up on a hanging store early in its first attempt, so that it can try its seeds.
      const isFirstAttempt = pauseMs === RETRY_MIN_MS;
      return await startWithStore(start, objects, node, node.storeTimeoutMs(isFirstAttempt));
    } catch (thrown) {
      if (isFatal(start, node, thrown)) throw thrown;
      const error = asAppError(thrown);
      // The store has failed, but the node may be able to start with its own data or with that of its peers.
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
  const { localGeneration } = node; // Undefined if the node has no data.
  const toRestore = await answerWithin(generationToBegin(start, objects, localGeneration), timeoutMs, objects);
  // With nothing to restore, the node keeps its data. An empty node always restores, so `??` only satisfies the types.
  if (toRestore === undefined) return localGeneration ?? FIRST_GENERATION;
  if (toRestore.generation === FIRST_GENERATION) {
    // The store knows of no restore, but perhaps only because it was emptied. If it is empty and the seeds are in a
    // later generation, the node joins them without restoring anything.
    const seedGeneration = await seedGenerationIfStoreEmpty(start, objects);
    if (seedGeneration !== undefined) return seedGeneration;
  }
  // This makes `node.hasUsableData` false, so that the node cannot start with its older data if the restore fails.
  node.attemptedGeneration = toRestore.generation;
  if (localGeneration === undefined) await restoreEmptyNode(start, objects, toRestore);
  else await replaceOldGeneration(start, objects, toRestore, localGeneration);
  return toRestore.generation;
}

/** An error is fatal if the node cannot do without the store, and waiting would not help, as with a wrong key. */
function isFatal(start: StartOptions, node: StartingNode, thrown: unknown): boolean {
  // Starting without the store risks missing an operator's restore, so it is allowed only if the caller keeps checking
  // the store afterwards. Such a caller sets `lookWithinMs`, a time limit for the check at startup.
  const checksStoreLater = start.lookWithinMs !== undefined;
  if (node.hasUsableData && checksStoreLater) return false;
  return !isWorthWaitingFor(thrown);
}
