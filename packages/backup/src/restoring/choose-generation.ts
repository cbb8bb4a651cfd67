/**
 * Finds out which generation a starting agent must join. A cluster begins in generation 1. Each restore by an operator
 * opens a later generation, by writing a record (`opened`) to the object store. For example, an agent that has data of
 * generation 2, and finds the record of generation 3, must replace its data.
 */
import {
  isDamage,
  foreignStoreError,
  checkOwnership,
  listCheckpoints,
  type ObjectStore,
  type CurrentGeneration,
} from "@patina/checkpoint";
import { findNewerGeneration } from "./newer-generation.js";
import type { StartOptions } from "./start-options.js";

export const FIRST_GENERATION = 1;

/**
 * Returns the generation to restore, or undefined if the agent keeps its data. `localGeneration` is undefined for an
 * agent without data. This function writes nothing, so the caller can safely abandon it after a timeout.
 */
export async function findGenerationToRestore(
  { cluster, claimant: fleetIdentity }: StartOptions,
  objects: ObjectStore,
  localGeneration: number | undefined,
): Promise<CurrentGeneration | undefined> {
  const newerGeneration = await findNewerGeneration(objects, cluster, localGeneration ?? FIRST_GENERATION);
  const hasData = localGeneration !== undefined;
  if (hasData && newerGeneration === undefined) return undefined;

  // Never restore another fleet's backup. `fleetIdentity` is undefined if the store is known to be this fleet's.
  if (fleetIdentity && (await checkOwnership(objects, cluster, fleetIdentity)) === "foreign") {
    if (hasData) return undefined;
    throw foreignStoreError(objects, cluster);
  }
  return newerGeneration ?? { generation: FIRST_GENERATION, opened: undefined };
}

/** A `catch` handler that treats a damaged object as absent, and rethrows every other error. */
export function ignoreDamageError(thrown: unknown): undefined {
  if (!isDamage(thrown)) throw thrown;
  return undefined;
}

/**
 * Returns the generation of the seeds (the peers to join), if the store has no checkpoint and the seeds are past
 * generation 1. Suppose that the store was emptied while the cluster was in generation 3. Until the members refill the
 * store, it looks like a new cluster's store, and a new agent would wrongly start in generation 1.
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
