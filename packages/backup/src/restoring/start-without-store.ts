/**
 * Decides what a starting node does if it cannot read the backup's object store. The result is either "must-wait", or
 * the generation in which the node starts. A generation is the numbered period between two restores by an operator.
 */
import type { AppError } from "@patina/base";
import { FIRST_GENERATION } from "./choose-generation.js";
import type { StartOptions } from "./start-options.js";
import type { StartingNode } from "./starting-node.js";

export async function startWithoutStore(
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

  // A node without a database can copy the data of its running seeds (the peers to join). The seeds may have missed an
  // operator's restore, but the node will learn of that restore once the store is back.
  if (node.isEmpty) {
    // `mustRestore` means that the node is configured to start from a checkpoint, or has begun to restore one. Such a
    // node must not rely on its seeds if the fleet has moved to another store. The node would keep checking the old
    // store, and so would never learn of a restore.
    if (node.mustRestore && code === "object-store-moved") return "must-wait";
    const seedGeneration = await start.generationAtSeeds?.();
    // If the store named generation 3 before it failed, do not join seeds that are still in generation 2.
    const oldestAllowed = node.attemptedGeneration ?? FIRST_GENERATION;
    if (seedGeneration !== undefined && seedGeneration >= oldestAllowed) return startIn(seedGeneration);
  }

  // A node that needs a checkpoint must wait. Only the store can show whether the region is new or has lost its data.
  if (node.mustRestore) return "must-wait";

  // Any other node starts with its own data, or empty.
  return startIn(node.localGeneration ?? FIRST_GENERATION);
}
