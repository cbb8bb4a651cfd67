/**
 * Asks the object store whether the cluster was restored. Each restore by an operator begins a new numbered generation.
 * The restore writes the generation's record twice: as an original, and as a copy in case the original is lost.
 */
import {
  type CurrentGeneration,
  currentGenerationIfNewer as searchOriginalsAndCheckpoints,
  isDamage,
  readLatestGenerationRecord as readNewestRecordOrCopy,
  type ObjectStore,
  recordedOrSpareGeneration as newestNumberIncludingCopies,
} from "@patina/checkpoint";

/**
 * Returns the store's newest generation with its record (`opened`), or undefined unless it is newer than
 * `localGeneration`.
 */
export async function findNewerGeneration(
  objects: ObjectStore,
  cluster: string,
  localGeneration: number,
): Promise<CurrentGeneration | undefined> {
  // The search ignores the copies. Suppose that the original record of generation 3 is lost. If generation 3 has
  // checkpoints, the search returns generation 3 without a record. Otherwise, the search misses generation 3. In both
  // cases, `newestRecordNumber` is 3, because the copy still exists.
  const [searchResult, newestRecordNumber] = await Promise.all([
    searchOriginalsAndCheckpoints(objects, cluster, localGeneration),
    newestNumberIncludingCopies(objects, cluster),
  ]);
  const isOriginalLost = newestRecordNumber > localGeneration && lacksRecord(searchResult, newestRecordNumber);
  if (!isOriginalLost) return searchResult;
  try {
    const copy = await readNewestRecordOrCopy(objects, cluster);
    return copy === undefined ? searchResult : { generation: copy.generation, opened: copy };
  } catch (thrown) {
    if (isDamage(thrown)) return searchResult; // The copy is unusable too.
    throw thrown;
  }
}

/** Whether the search has found neither the record of generation `recordNumber` nor a later generation. */
function lacksRecord(searchResult: CurrentGeneration | undefined, recordNumber: number): boolean {
  if (searchResult === undefined) return true;
  if (searchResult.generation > recordNumber) return false; // A later generation makes the record irrelevant.
  return searchResult.opened?.generation !== recordNumber;
}
