/**
 * Finds the checkpoints that pruning must keep whatever their age, because of the cluster's history. `inventory.ts`
 * calls this once for each run. There are two cases:
 *
 * - The initial checkpoint, from which the last restore started the current generation (period between two restores).
 * - A checkpoint in which an agent has found writes that its database lacks. It may hold the only copy of them.
 */
import { type CatalogEntry, tryReadManifest } from "../manifest/branches.ts";
import { readLatestGenerationRecord } from "../manifest/generation.ts";
import { INITIAL_CHECKPOINT_GENERATION } from "../manifest/keys.ts";
import { readLostWrites } from "../manifest/lost-writes.ts";
import { hasAllWritesOf } from "../manifest/version-vectors.ts";
import type { ObjectStore } from "../object-store.ts";
import { isDamage } from "../store-failure.ts";

/** Returns the reason to keep each such checkpoint, by its id. */
export async function pinnedByHistory(
  objects: ObjectStore,
  cluster: string,
  oldestFirst: readonly CatalogEntry[],
): Promise<Map<string, string>> {
  const reasons = new Map<string, string>();
  try {
    const record = await readLatestGenerationRecord(objects, cluster);
    // Each restore stores a record, whose `manifestId` names its initial checkpoint, or is null if it started empty.
    if (record !== undefined && record.manifestId !== null)
      reasons.set(record.manifestId, `generation ${record.generation} began with it`);
  } catch (thrown) {
    if (!isDamage(thrown)) throw thrown;
    // Initial checkpoints all carry the same reserved generation number. Without the record, any could be the one.
    const initialCheckpoints = oldestFirst.filter(({ generation }) => generation === INITIAL_CHECKPOINT_GENERATION);
    for (const { id } of initialCheckpoints)
      reasons.set(id, "the record of the newest generation is damaged, and may name it");
  }
  const newest = oldestFirst.at(-1);
  if (newest === undefined) return reasons;
  for (const id of await checkpointsAheadOf(objects, cluster, newest))
    reasons.set(id, "it has writes that the newest checkpoint lacks");
  return reasons;
}

/**
 * An agent that finds a checkpoint with writes that its database lacks leaves a note in the store. The note has the
 * cause `ahead`, and that checkpoint's id and version vector (`holdings`). This returns the ids from those notes,
 * unless `newest` has their writes by now.
 */
async function checkpointsAheadOf(objects: ObjectStore, cluster: string, newest: CatalogEntry): Promise<string[]> {
  const notes = await readLostWrites(objects, cluster, newest.generation);
  if (notes.length === 0) return [];
  // If the newest checkpoint's description is unreadable, assume that it has none of the writes.
  const noWrites = { holdings: {} };
  const newestWrites = (await tryReadManifest(objects, cluster, newest.id)) ?? noWrites;
  return notes.filter((note) => note.cause === "ahead" && !hasAllWritesOf(newestWrites, note)).map(({ id }) => id);
}
