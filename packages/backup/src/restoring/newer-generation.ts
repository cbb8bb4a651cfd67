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
  const [found, newestRecordNumber] = await Promise.all([
    searchOriginalsAndCheckpoints(objects, cluster, localGeneration),
    newestNumberIncludingCopies(objects, cluster),
  ]);
  // For example, the node has generation 2, and a copy of record 3 is listed, but the search did not find record 3.
  const isOriginalLost = newestRecordNumber > localGeneration && hasMissedRecord(found, newestRecordNumber);
  if (!isOriginalLost) return found;
  try {
    const copy = await readNewestRecordOrCopy(objects, cluster);
    return copy === undefined ? found : { generation: copy.generation, opened: copy };
  } catch (thrown) {
    if (isDamage(thrown)) return found;
    throw thrown;
  }
}

function hasMissedRecord(found: CurrentGeneration | undefined, recordNumber: number): boolean {
  if (found === undefined) return true;
  if (found.generation > recordNumber) return false; // Checkpoints of a later generation make the record irrelevant.
  return found.opened?.generation !== recordNumber;
}
