/**
 * Finds the checkpoint that held a cluster's state at a given time. That is usually the last one taken by then, unless
 * the cluster was restored in between. Each restore starts a numbered generation from an initial checkpoint.
 *
 * Suppose that a checkpoint was taken at 10:00, and the cluster was restored at 10:05. The result for 10:06 is the
 * restore's initial checkpoint, because the checkpoint of 10:00 holds the data that was rolled back.
 */
import { AppError } from "@patina/base";
import type { ObjectStore } from "../object-store.ts";
import type { CatalogEntry } from "./branches.ts";
import { newestUnlessFutureDated } from "./future-dated.ts";
import { generationAt, NO_GENERATION, recordedOrSpareGeneration } from "./generation.ts";
import { INITIAL_CHECKPOINT_GENERATION } from "./keys.ts";

/**
 * Returns the checkpoint's id. An undefined `atMs` means now. If no checkpoint fits, the result is normally undefined,
 * but `checkpoint-unknown` is thrown if the cause is that the current generation began empty.
 */
export async function checkpointAtTime(
  objects: ObjectStore,
  cluster: string,
  oldestFirst: readonly CatalogEntry[],
  atMs: number | undefined,
): Promise<string | undefined> {
  if (oldestFirst.length === 0) return undefined;
  // First find the last checkpoint taken by `atMs`. Leave out initial checkpoints, which are listed under a reserved
  // generation number. An initial checkpoint counts only once a restore's record names it.
  const regularCheckpoints = oldestFirst.filter(({ generation }) => generation !== INITIAL_CHECKPOINT_GENERATION);
  const lastTaken =
    atMs === undefined
      ? newestUnlessFutureDated(regularCheckpoints, await objects.now())
      : regularCheckpoints.findLast(({ takenAtMs }) => takenAtMs <= atMs);
  // Then look for the record of a restore that started a later generation by `atMs`.
  const after = lastTaken?.generation ?? NO_GENERATION;
  const restoreInBetween = await generationAt(objects, cluster, { atMs: atMs ?? Infinity, after });
  if (restoreInBetween === undefined) return lastTaken?.id;

  // There was such a restore, so the result is its initial checkpoint. The id is null if the generation began empty.
  const { generation, manifestId: initialId } = restoreInBetween;
  const currentGeneration = await recordedOrSpareGeneration(objects, cluster);
  const wasRestoredAgain = generation < currentGeneration;
  // If the cluster has been restored again since, this initial checkpoint may have been pruned. The caller would
  // mistake a pruned checkpoint for damage, so return the id only if the checkpoint is still listed.
  if (wasRestoredAgain) return oldestFirst.find(({ id }) => id === initialId)?.id;
  if (initialId === null) throw beganEmptyError(cluster, generation);
  return initialId;
}

function beganEmptyError(cluster: string, generation: number): AppError {
  const message = `generation ${generation} of ${cluster} began empty and has no checkpoint yet`;
  return new AppError("checkpoint-unknown", message, {
    hint: "Take one: `patina checkpoint create`. Or name one of an earlier generation by its id.",
  });
}
