/**
 * Finds a cluster's current generation in the object store. A generation is the numbered period between two restores,
 * and an agent that finds a newer one than its own must replace its data.
 *
 * Each restore writes a record of the generation that it starts, but that record can be lost. For example, if the
 * bucket is emptied, the members stay in their generation and simply write new checkpoints. This file therefore
 * considers both the records and the generation numbers in the checkpoints' ids.
 */
import { readManifest } from "./catalog.js";
import { listCheckpoints } from "./list-checkpoints.js";
import type { GenerationRecord } from "./generation-record.js";
import { latestGeneration, recordedGeneration, recordedOrSpareGeneration } from "./generation.js";
import type { ObjectStore } from "../object-store.js";
import { isDamage } from "../store-failure.js";

/** How many keys each listing requests. One is not enough, because an unrelated file may lie among the manifests. */
const KEYS_PER_LISTING = 10;

export interface CurrentGeneration {
  readonly generation: number;
  /** The generation's record, which names its initial checkpoint. Undefined if the record is lost. */
  readonly opened: GenerationRecord | undefined;
}

/**
 * Returns the highest generation of any record or checkpoint, or 0 for an empty store. It relies on their keys rather
 * than their content, so that a damaged object cannot prevent a restore from starting the next generation.
 */
export async function newestGeneration(objects: ObjectStore, cluster: string): Promise<number> {
  const highestRecorded = await recordedOrSpareGeneration(objects, cluster); // A spare copy of a record counts too.
  return highestCheckpointGeneration(objects, cluster, highestRecorded);
}

/**
 * Returns the highest generation that has a checkpoint, or `knownGeneration` if none is higher. A store lists keys only
 * in ascending order, so the function keeps asking for the first checkpoints of a later generation until there are
 * none.
 */
async function highestCheckpointGeneration(
  objects: ObjectStore,
  cluster: string,
  knownGeneration: number,
): Promise<number> {
  const startingAt = { generation: knownGeneration + 1 };
  const next = (await listCheckpoints(objects, cluster, startingAt, KEYS_PER_LISTING)).at(-1);
  return next === undefined ? knownGeneration : highestCheckpointGeneration(objects, cluster, next.generation);
}

/**
 * Returns the current generation if it is newer than `knownGeneration`. Otherwise it returns undefined without reading
 * any record, so damage does not matter. Throws `checkpoint-damaged` if neither the newer generation's record nor its
 * checkpoint can be read.
 */
export async function generationAfter(
  objects: ObjectStore,
  cluster: string,
  knownGeneration: number,
): Promise<CurrentGeneration | undefined> {
  const highestRecorded = await recordedGeneration(objects, cluster);
  const generation = await highestCheckpointGeneration(objects, cluster, Math.max(knownGeneration, highestRecorded));
  if (generation <= knownGeneration) return undefined;

  // So far only keys have been listed, and a stray or forged object could have such a key. Reading an object verifies
  // it, so confirm the generation by reading its record, or else the manifest of one of its checkpoints.
  if (generation === highestRecorded) {
    const record = await latestRecordUnlessDamaged(objects, cluster);
    if (record !== undefined) return { generation, opened: record };
  }
  const newestCheckpoint = (await listCheckpoints(objects, cluster, { generation })).at(-1);
  if (newestCheckpoint !== undefined) {
    const manifest = await readManifest(objects, cluster, newestCheckpoint.id);
    return { generation: manifest.generation, opened: undefined };
  }
  // No checkpoint can stand in for the record, so this last attempt throws if the record is damaged.
  const latestRecord = await latestGeneration(objects, cluster);
  return { generation: highestRecorded, opened: latestRecord };
}

async function latestRecordUnlessDamaged(objects: ObjectStore, cluster: string): Promise<GenerationRecord | undefined> {
  try {
    return await latestGeneration(objects, cluster);
  } catch (thrown) {
    if (!isDamage(thrown)) throw thrown;
    return undefined;
  }
}
