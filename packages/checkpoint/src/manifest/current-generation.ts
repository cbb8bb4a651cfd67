/**
 * Finds a cluster's current generation in the object store. A generation is the numbered period between two restores,
 * and an agent that finds a newer one than its own must replace its data.
 *
 * Each restore writes a record of the generation that it starts, but that record can be lost. For example, if the
 * bucket is emptied, the members stay in their generation and simply write new checkpoints. This file therefore
 * considers both the records and the generation numbers in the checkpoints' ids.
 *
 * A record may also survive as a copy in the spare, which costs two more requests to read. The searches differ in which
 * objects count as a sign of a generation. The first three are in `generation.ts`.
 *
 *   Search                       Records   Copies   Checkpoints   Result
 *   highestRecordedGeneration    yes       no       no            a number
 *   recordedOrSpareGeneration    yes       yes      no            a number
 *   readLatestGenerationRecord   yes       yes      no            the record
 *   highestGenerationInUse       yes       yes      yes           a number, which a restore must exceed
 *   currentGenerationIfNewer     yes       no       yes           a proven generation, for a running agent
 *   findNewerGeneration          yes       yes      yes           a proven generation, for a starting agent
 */
import { readManifest } from "./catalog.ts";
import { listCheckpoints } from "./list-checkpoints.ts";
import type { GenerationRecord } from "./generation-record.ts";
import { readLatestGenerationRecord, highestRecordedGeneration, recordedOrSpareGeneration } from "./generation.ts";
import type { ObjectStore } from "../object-store.ts";
import { isDamage } from "../store-failure.ts";

/** How many keys each listing requests. One is not enough, because an unrelated file may lie among the manifests. */
const KEYS_PER_LISTING = 10;

export interface CurrentGeneration {
  readonly generation: number;
  /** The generation's record, which names its initial checkpoint. Undefined if the record is lost. */
  readonly operatorRestore: GenerationRecord | undefined;
}

/**
 * Returns the highest generation in use, or 0 for an empty store, so that a restore can choose the next number. It
 * relies on the objects' keys rather than their content, so that a damaged object cannot prevent the restore.
 */
export async function highestGenerationInUse(objects: ObjectStore, cluster: string): Promise<number> {
  // A lost record may survive as a spare copy. Looking for copies costs two extra requests, which is worthwhile here
  // because a restore must never reuse a number.
  const highestRecorded = await recordedOrSpareGeneration(objects, cluster);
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
 * A generation that is newer than `knownGeneration` tells an agent that its cluster was restored. Throws
 * `checkpoint-damaged` if neither the generation's record nor its checkpoint can be read.
 */
export async function currentGenerationIfNewer(
  objects: ObjectStore,
  cluster: string,
  knownGeneration: number,
): Promise<CurrentGeneration | undefined> {
  // 1. Find the number from keys alone. An agent that is up to date stops here, so a damaged record cannot affect it.
  const highestRecorded = await highestRecordedGeneration(objects, cluster);
  const generation = await highestCheckpointGeneration(objects, cluster, Math.max(knownGeneration, highestRecorded));
  if (generation <= knownGeneration) return undefined;

  // 2. A key could belong to a stray or forged object, so the generation needs proof. A readable record is proof.
  if (generation === highestRecorded) {
    const record = await latestRecordUnlessDamaged(objects, cluster);
    if (record !== undefined) return { generation, operatorRestore: record };
  }

  // 3. The record is lost or damaged. A readable checkpoint of this generation or a later generation is proof too.
  const newestCheckpoint = (await listCheckpoints(objects, cluster, { generation })).at(-1);
  if (newestCheckpoint !== undefined) {
    const manifest = await readManifest(objects, cluster, newestCheckpoint.id);
    return { generation: manifest.generation, operatorRestore: undefined };
  }

  // 4. There is no proof. Step 2 suppressed the damaged record's error, so read the record again to throw that error.
  const latestRecord = await readLatestGenerationRecord(objects, cluster);
  return { generation: highestRecorded, operatorRestore: latestRecord };
}

/**
 * Returns the store's newest generation with its record (`operatorRestore`), or undefined unless it is newer than
 * `localGeneration`. Each record is stored twice, in case the original is lost.
 */
export async function findNewerGeneration(
  objects: ObjectStore,
  cluster: string,
  localGeneration: number,
): Promise<CurrentGeneration | undefined> {
  // Suppose that the original record of generation 3 is lost. If generation 3 has checkpoints, the first search
  // returns generation 3 without a record. Otherwise, it misses generation 3. In both cases, `newestRecordNumber` is 3,
  // because the copy still exists.
  const [searchResult, newestRecordNumber] = await Promise.all([
    currentGenerationIfNewer(objects, cluster, localGeneration),
    recordedOrSpareGeneration(objects, cluster),
  ]);
  const isOriginalLost = newestRecordNumber > localGeneration && lacksRecord(searchResult, newestRecordNumber);
  if (!isOriginalLost) return searchResult;
  try {
    const copy = await readLatestGenerationRecord(objects, cluster);
    return copy === undefined ? searchResult : { generation: copy.generation, operatorRestore: copy };
  } catch (thrown) {
    if (isDamage(thrown)) return searchResult; // The copy is unusable too.
    throw thrown;
  }
}

/** Whether the search has found neither the record of generation `recordNumber` nor a later generation. */
function lacksRecord(searchResult: CurrentGeneration | undefined, recordNumber: number): boolean {
  if (searchResult === undefined) return true;
  if (searchResult.generation > recordNumber) return false; // A later generation makes the record irrelevant.
  return searchResult.operatorRestore?.generation !== recordNumber;
}

async function latestRecordUnlessDamaged(objects: ObjectStore, cluster: string): Promise<GenerationRecord | undefined> {
  try {
    return await readLatestGenerationRecord(objects, cluster);
  } catch (thrown) {
    if (!isDamage(thrown)) throw thrown;
    return undefined;
  }
}
