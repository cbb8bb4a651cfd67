/**
 * Handles the initial checkpoint when a starting agent restores its data. That is the checkpoint to which an operator
 * last restored the cluster. The operator's restore began a new generation, whose record (`opened`) names it.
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
import { type BeginFrom, beginFrom } from "./prepare-data-dir.js";
import { refuseLoss } from "./refused-loss.js";
import type { StartOptions } from "./start-options.js";

/**
 * A backup can have several branches, as when both sides of a network partition took checkpoints.
 *
 * The first branch becomes the database, and the others are merged into it. If the generation's initial checkpoint is
 * one of the branches, it must be first, and come with the generation's record. Only then is the database set up to
 * reject the writes that the operator's restore has reverted.
 */
export function initialCheckpointFirst(
  branches: Branches,
  opened: GenerationRecord | undefined,
): Pick<BeginFrom, "branches" | "opened"> {
  const initial = branches.find((chain) => tipOf(chain).id === opened?.manifestId);
  if (opened === undefined || initial === undefined) return { branches };
  return { branches: [initial, ...branches.filter((chain) => chain !== initial)], opened };
}

/**
 * Restores the generation's initial checkpoint. All members must start from the same state, so there is no fallback if
 * it is damaged.
 */
export async function beginFromInitialCheckpoint(
  begin: Omit<BeginFrom, "branches"> & Pick<StartOptions, "cluster">,
  id: string,
): Promise<void> {
  const { objects, cluster } = begin;
  if ((await objects.head(manifestKey(cluster, id))) === undefined)
    refuseLoss(cluster, [{ checkpoint: id, reason: "its manifest is missing" }]);
  try {
    await beginFrom({ ...begin, branches: [await readChain(objects, cluster, id)] });
  } catch (thrown) {
    if (!isDamage(thrown)) throw thrown;
    refuseLoss(cluster, [{ checkpoint: damagedCheckpoint(thrown) ?? id, reason: thrown.message }]);
  }
}
