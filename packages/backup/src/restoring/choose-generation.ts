/**
 * Finds out which generation a starting agent must join. A cluster begins in generation 1, and each restore by an
 * operator opens a later one by writing a record to the object store. For example, an agent with data of generation 2
 * that finds the record of generation 3 must replace its data. In the results, `opened` is that record.
 */
import {
  recordedOrSpareGeneration,
  latestGeneration,
  generationAfter,
  isDamage,
  foreignStore,
  checkOwnership,
  listCheckpoints,
  type ObjectStore,
  type CurrentGeneration,
} from "@patina/checkpoint";
import type { StartOptions } from "./start-options.js";

export const FIRST_GENERATION = 1;

/**
 * Returns the generation to restore, or undefined if the node keeps its data. It only reads, so it can be abandoned
 * after a timeout. `localGeneration` is undefined for a node without data. `claimant` is this agent's fleet identity,
 * and is omitted if the store is known to belong to this fleet.
 */
export async function generationToBegin(
  { cluster, claimant }: StartOptions,
  objects: ObjectStore,
  localGeneration: number | undefined,
): Promise<CurrentGeneration | undefined> {
  const newerGeneration = await findNewerGeneration(objects, cluster, localGeneration ?? FIRST_GENERATION);
  const hasData = localGeneration !== undefined;
  if (hasData && newerGeneration === undefined) return undefined;
  if (claimant && (await checkOwnership(objects, cluster, claimant)) === "foreign") {
    if (!hasData) throw foreignStore(objects, cluster);
    return undefined; // Another fleet's restore does not concern this node.
  }
  return newerGeneration ?? { generation: FIRST_GENERATION, opened: undefined };
}

/** The store keeps a spare copy of each generation's record, which is used if the original has been lost. */
async function findNewerGeneration(
  objects: ObjectStore,
  cluster: string,
  localGeneration: number,
): Promise<CurrentGeneration | undefined> {
  const [found, highestRecordNumber] = await Promise.all([
    generationAfter(objects, cluster, localGeneration), // Searches the original records and the checkpoints.
    recordedOrSpareGeneration(objects, cluster), // Also counts the spare copies.
  ]);
  const needsSpareCopy = highestRecordNumber > localGeneration && hasMissedRecord(found, highestRecordNumber);
  if (!needsSpareCopy) return found;
  const spareRecord = await latestGeneration(objects, cluster).catch(unlessDamage);
  return spareRecord === undefined ? found : { generation: spareRecord.generation, opened: spareRecord };
}

/** If record 3 is lost, for example, the search finds nothing, an earlier generation, or 3 without its record. */
function hasMissedRecord(found: CurrentGeneration | undefined, recordNumber: number): boolean {
  if (found === undefined) return true;
  if (found.generation > recordNumber) return false; // A later generation makes the record irrelevant.
  return found.opened?.generation !== recordNumber;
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
  if (generationAtSeeds === undefined || (await listCheckpoints(objects, cluster, undefined, 1)).length > 0)
    return undefined;
  const generation = (await generationAtSeeds()) ?? FIRST_GENERATION;
  if (generation === FIRST_GENERATION) return undefined;
  say("the store has no checkpoint: this node starts empty, in the generation of its seeds", { generation });
  return generation;
}
