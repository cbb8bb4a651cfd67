/**
 * Finds a cluster's current generation from everything in its store. The generation's record may be missing: after a store was
 * emptied or damaged, the members continue in their generation and fill the store again.
 */
import { listCheckpoints, readManifest } from "./catalog.js";
import { type GenerationRecord, keptGeneration, latestGeneration, recordedGeneration } from "./generation.js";
import type { ObjectStore } from "../object-store.js";
import { isDamage } from "../store-failure.js";

/** More than one, since a stranger's file may lie among the manifests. */
const LOOKED_AT_MAX = 10;

export interface CurrentGeneration {
  readonly generation: number;
  /** Undefined if the record is lost. The checkpoint that the generation began with is then unknown. */
  readonly opened: GenerationRecord | undefined;
}

/**
 * The newest generation of any record or checkpoint; 0 for an empty store. Reads names only, so that a damaged object does not
 * prevent opening the next generation.
 */
export async function newestGeneration(objects: ObjectStore, cluster: string): Promise<number> {
  return newestFrom(objects, cluster, await keptGeneration(objects, cluster));
}

/** Keys are listed in rising order only, so this asks for the first checkpoints after one generation, until there are none. */
async function newestFrom(objects: ObjectStore, cluster: string, known: number): Promise<number> {
  const next = (await listCheckpoints(objects, cluster, { generation: known + 1 }, LOOKED_AT_MAX)).at(-1);
  return next === undefined ? known : newestFrom(objects, cluster, next.generation);
}

/**
 * The current generation, or undefined if it is `known` or older; records are not read then and may be damaged. Throws
 * `checkpoint-damaged` if neither the record nor a checkpoint of the generation can be read.
 */
export async function generationAfter(
  objects: ObjectStore,
  cluster: string,
  known: number,
): Promise<CurrentGeneration | undefined> {
  const recorded = await recordedGeneration(objects, cluster);
  const generation = await newestFrom(objects, cluster, Math.max(known, recorded));
  if (generation <= known) return undefined;
  const opened = generation === recorded ? await unlessDamaged(objects, cluster) : undefined;
  if (opened !== undefined) return { generation, opened };
  const newest = (await listCheckpoints(objects, cluster, { generation })).at(-1);
  if (newest === undefined) return { generation: recorded, opened: await latestGeneration(objects, cluster) };
  // Names are not proof of anything, so the manifest is read and checked.
  return { generation: (await readManifest(objects, cluster, newest.id)).generation, opened };
}

async function unlessDamaged(objects: ObjectStore, cluster: string): Promise<GenerationRecord | undefined> {
  try {
    return await latestGeneration(objects, cluster);
  } catch (thrown) {
    if (!isDamage(thrown)) throw thrown;
    return undefined;
  }
}
