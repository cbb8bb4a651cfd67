/**
 * Decides whether an agent starts although it cannot read the backup's object store, and in which generation (the
 * numbered period between two restores of the cluster by an operator).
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

  // A node without a database can copy the data of its running seeds (the peers to join). If the seeds have missed a
  // restore, the node finds that out once the store is back.
  if (node.isEmpty) {
    // `mustRestore` means that the node is configured to start from a checkpoint, or has begun to restore one. Such a
    // node waits if the fleet has moved to another store, because the old store would never reveal a missed restore.
    if (node.mustRestore && code === "object-store-moved") return "must-wait";
    const seedGeneration = await start.generationAtSeeds?.();
    // Never follow the seeds into an older generation than the store reported before it failed.
    const oldestAllowed = node.attemptedGeneration ?? FIRST_GENERATION;
    if (seedGeneration !== undefined && seedGeneration >= oldestAllowed) return startIn(seedGeneration);
  }

  // A node that needs a checkpoint keeps waiting. Without the store, it cannot tell a lost region from a new one.
  if (node.mustRestore) return "must-wait";

  // Any other node starts with what it has.
  return startIn(node.localGeneration ?? FIRST_GENERATION);
}
