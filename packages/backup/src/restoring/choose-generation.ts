/**
 * Finds out which generation a starting agent must join. A cluster begins in generation 1, and each restore by an
 * operator opens a later one by writing a record to the object store. For example, an agent with data of generation 2
 * that finds the record of generation 3 must replace its data. In the results, `opened` is that record.
 */
import {
  isDamage,
  foreignStore,
  checkOwnership,
  listCheckpoints,
  type ObjectStore,
  type CurrentGeneration,
} from "@patina/checkpoint";
import { findNewerGeneration } from "./newer-generation.js";
import type { StartOptions } from "./start-options.js";

export const FIRST_GENERATION = 1;

/**
 * Returns the generation to restore, or undefined if the node keeps its data. It only reads, so it can be abandoned
 * after a timeout. `localGeneration` is undefined for a node without data.
 */
export async function generationToBegin(
  { cluster, claimant: fleetIdentity }: StartOptions,
  objects: ObjectStore,
  localGeneration: number | undefined,
): Promise<CurrentGeneration | undefined> {
  const newerGeneration = await findNewerGeneration(objects, cluster, localGeneration ?? FIRST_GENERATION);
  const hasData = localGeneration !== undefined;
  if (hasData && newerGeneration === undefined) return undefined;

  // Never restore another fleet's backup. The caller omits the identity if the store is known to be this fleet's.
  if (fleetIdentity && (await checkOwnership(objects, cluster, fleetIdentity)) === "foreign") {
    if (hasData) return undefined;
    throw foreignStore(objects, cluster);
  }
  return newerGeneration ?? { generation: FIRST_GENERATION, opened: undefined };
}

/** A `catch` handler that treats a damaged object as absent, and rethrows every other error. */
export function unlessDamage(thrown: unknown): undefined {
  if (!isDamage(thrown)) throw thrown;
  return undefined;
}

/**
 * A store that was emptied looks like a new region's until the members refill it. If the store has no checkpoint, this
 * therefore asks the seeds (the peers to join), and returns their generation if it is later than the first.
 */
export async function seedGenerationIfStoreEmpty(
  start: StartOptions,
  objects: ObjectStore,
): Promise<number | undefined> {
  const { cluster, generationAtSeeds, say } = start;
  if (generationAtSeeds === undefined) return undefined;
  const hasCheckpoint = (await listCheckpoints(objects, cluster, undefined, 1)).length > 0;
  if (hasCheckpoint) return undefined;
  const generation = (await generationAtSeeds()) ?? FIRST_GENERATION;
  if (generation === FIRST_GENERATION) return undefined;
  say("the store has no checkpoint: this node starts empty, in the generation of its seeds", { generation });
  return generation;
}
