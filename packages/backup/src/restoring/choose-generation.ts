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

/**
 * The store keeps each record twice, as an original and as a spare copy. The usual search covers only the originals and
 * the checkpoints. If the copies' numbers show that it has missed a record, the original is lost, and the copy is read.
 */
async function findNewerGeneration(
  objects: ObjectStore,
  cluster: string,
  localGeneration: number,
): Promise<CurrentGeneration | undefined> {
  const [fromOriginals, newestRecordNumber] = await Promise.all([
    generationAfter(objects, cluster, localGeneration),
    recordedOrSpareGeneration(objects, cluster), // Counts both originals and copies.
  ]);
  if (newestRecordNumber <= localGeneration) return fromOriginals;
  if (isUpToDate(fromOriginals, newestRecordNumber)) return fromOriginals;
  return (await readFromSpareCopy(objects, cluster)) ?? fromOriginals;
}

/** Whether the search has found the newest record, or the checkpoints of an even later generation. */
function isUpToDate(found: CurrentGeneration | undefined, newestRecordNumber: number): boolean {
  if (found === undefined) return false;
  return found.opened?.generation === newestRecordNumber || found.generation > newestRecordNumber;
}

async function readFromSpareCopy(objects: ObjectStore, cluster: string): Promise<CurrentGeneration | undefined> {
  const record = await latestGeneration(objects, cluster).catch(unlessDamage);
  return record === undefined ? undefined : { generation: record.generation, opened: record };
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
