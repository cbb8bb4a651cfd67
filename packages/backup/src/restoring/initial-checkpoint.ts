/**
 * When an operator rolls a cluster back, say to the checkpoint of 12:00, the cluster begins a new "generation" with
 * that checkpoint as its initial checkpoint. The rollback leaves a record in the object store (`opened`), whose
 * `manifestId` is the checkpoint's id. This file covers the two cases in which a starting agent restores the initial
 * checkpoint: together with other checkpoints, or alone.
 */
import {
  type Branches,
  damagedCheckpoint,
  type GenerationRecord,
  isDamage,
  manifestKey,
  readChain,
} from "@patina/checkpoint";
import { tipOf } from "./guarded-search.js";
import { type RebuildDataDirOptions, rebuildDataDir } from "./prepare-data-dir.js";
import { throwIfDataLoss } from "./refused-loss.js";
import type { StartOptions } from "./start-options.js";

/**
 * A backup can have several branches, as when both sides of a network partition took checkpoints.
 *
 * The first branch becomes the database, and the others are merged into it. If the generation's initial checkpoint is
 * one of the branches, it must be first, and come with the generation's record. Only then is the database set up to
 * reject the writes that the rollback has reverted.
 */
export function initialCheckpointFirst(
  branches: Branches,
  opened: GenerationRecord | undefined,
): Pick<RebuildDataDirOptions, "branches" | "opened"> {
  const initial = branches.find((chain) => tipOf(chain).id === opened?.manifestId);
  if (opened === undefined || initial === undefined) return { branches };
  return { branches: [initial, ...branches.filter((chain) => chain !== initial)], opened };
}

/**
 * Builds the data directory from the initial checkpoint `id` alone. Throws `checkpoint-damaged` if the checkpoint is
 * missing or damaged. There is no fallback, because all members must start from the same state.
 */
export async function rebuildFromInitialCheckpoint(
  options: Omit<RebuildDataDirOptions, "branches"> & Pick<StartOptions, "cluster">,
  id: string,
): Promise<void> {
  const { objects, cluster } = options;
  // Both calls of `throwIfDataLoss` always throw, because their lists of losses are not empty.
  if ((await objects.head(manifestKey(cluster, id))) === undefined)
    throwIfDataLoss(cluster, [{ checkpoint: id, reason: "its manifest is missing" }]);
  try {
    await rebuildDataDir({ ...options, branches: [await readChain(objects, cluster, id)] });
  } catch (thrown) {
    if (!isDamage(thrown)) throw thrown;
    throwIfDataLoss(cluster, [{ checkpoint: damagedCheckpoint(thrown) ?? id, reason: thrown.message }]);
  }
}
