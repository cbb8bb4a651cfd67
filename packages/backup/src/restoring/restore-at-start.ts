/**
 * Decides at startup whether a node keeps its data or restores it from the object store, and runs that restore. If the
 * store fails, the node starts without the store, keeps retrying, or gives up if only an operator can help.
 *
 * A cluster begins in generation 1, and each restore by an operator raises that number. A node restores if it has no
 * data, or data of an older generation. A lost node, a lost region and a rolled-back region therefore all recover by
 * simply starting their agents.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { asAppError } from "@patina/base";
import { finishInterruptedRestore, DATABASE_FILE, isWorthWaitingFor, type ObjectStore } from "@patina/checkpoint";
import { DataDir } from "@patina/data-dir";
import { FIRST_GENERATION, findGenerationToRestore, seedGenerationIfStoreEmpty } from "./choose-generation.js";
import { restoreEmptyNode, replaceOldGeneration } from "./join-generation.js";
import type { StartOptions } from "./start-options.js";
import { startWithoutStore } from "./start-without-store.js";
import { StartingNode } from "./starting-node.js";
import { withStoreTimeout, hintWhileWaiting } from "./store-wait.js";

/** The pause between attempts to reach the store doubles from the minimum to the maximum. */
const RETRY_MIN_MS = 250;

const RETRY_MAX_MS = 10_000;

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
    // A new node asks its seeds (the peers to join) for their generation, and otherwise assumes a new cluster.
    return (await start.generationAtSeeds?.()) ?? FIRST_GENERATION;
  }
  DataDir.assertUnused(nodeDir);
  const node = new StartingNode(start);
  for (let pauseMs = RETRY_MIN_MS; ; pauseMs = Math.min(2 * pauseMs, RETRY_MAX_MS)) {
    try {
      // A hanging store takes minutes to fail. A node that needs data therefore gets a timeout for its first attempt,
      // after which the node can try to copy the data from its seeds.
      const isFirstAttempt = pauseMs === RETRY_MIN_MS;
      return await startWithStore(start, objects, node, node.storeTimeoutMs(isFirstAttempt));
    } catch (thrown) {
      if (isFatal(start, node, thrown)) throw thrown;
      const error = asAppError(thrown);
      // The store has failed, but the node may be able to start with its own data or with its seeds' data.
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
  const toRestore = await withStoreTimeout(
    findGenerationToRestore(start, objects, localGeneration),
    timeoutMs,
    objects,
  );
  // The node keeps its data. Only a node with data gets this result, so `??` merely satisfies the type checker.
  if (toRestore === undefined) return localGeneration ?? FIRST_GENERATION;
  if (toRestore.generation === FIRST_GENERATION) {
    // The store has no record of a restore, but somebody may have emptied the store. If the store is empty and the
    // seeds are in a later generation, the node joins the seeds without restoring anything.
    const seedGeneration = await seedGenerationIfStoreEmpty(start, objects);
    if (seedGeneration !== undefined) return seedGeneration;
  }
  // This makes `node.hasUsableData` false, so that the node cannot start with its older data if the restore fails.
  node.attemptedGeneration = toRestore.generation;
  if (localGeneration === undefined) await restoreEmptyNode(start, objects, toRestore);
  else await replaceOldGeneration(start, objects, toRestore, localGeneration);
  return toRestore.generation;
}

/** Whether the node cannot start without the store, and waiting would not fix the error, as with a wrong key. */
function isFatal(start: StartOptions, node: StartingNode, thrown: unknown): boolean {
  // A node that starts without the store may miss an operator's restore. That is acceptable only if the node keeps
  // checking the store while it runs. The caller promises such checks by setting the startup timeout `lookWithinMs`.
  const checksStoreLater = start.lookWithinMs !== undefined;
  if (node.hasUsableData && checksStoreLater) return false;
  return !isWorthWaitingFor(thrown);
}
