/**
 * Asks the object store whether the cluster was restored. Each restore by an operator begins a new numbered generation,
 * and writes a record of it twice: as an original, and as a spare copy in case the original is lost.
 */
import {
  type CurrentGeneration,
  generationAfter as searchOriginalsAndCheckpoints,
  isDamage,
  latestGeneration as readNewestRecordOrCopy,
  type ObjectStore,
  recordedOrSpareGeneration as newestNumberIncludingCopies,
} from "@patina/checkpoint";

/** Returns the current generation and its record (`opened`), or undefined if it is not newer than the local one. */
export async function findNewerGeneration(
  objects: ObjectStore,
  cluster: string,
  localGeneration: number,
): Promise<CurrentGeneration | undefined> {
  // The search ignores the copies. If an original is lost, it either misses that generation, or infers it from the
  // generation's checkpoints and returns it without a record.
  const [searchResult, newestRecordNumber] = await Promise.all([
    searchOriginalsAndCheckpoints(objects, cluster, localGeneration),
    newestNumberIncludingCopies(objects, cluster),
  ]);
  // For example, the node has generation 2, and a copy of record 3 is listed, but the search did not find record 3.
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

function lacksRecord(searchResult: CurrentGeneration | undefined, recordNumber: number): boolean {
  if (searchResult === undefined) return true;
  if (searchResult.generation > recordNumber) return false; // A later generation makes the record irrelevant.
  return searchResult.opened?.generation !== recordNumber;
}
