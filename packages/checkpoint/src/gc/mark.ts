/**
 * The first phase of pruning old checkpoints. It writes a trash list with the checkpoints that the retention policy no
 * longer keeps, and the chunks that no kept checkpoint needs. Nothing is deleted until `sweep.ts` processes that list,
 * at least a day later.
 */
import { chunkPrefix } from "../manifest/keys.ts";
import type { ObjectStore, StoredObject } from "../object-store.ts";
import type { Retention } from "../retention/retention.ts";
import { GRACE_MS, MARKED_MAX, SWEEP_UNTIL_MS } from "./gc-timing.ts";
import type { Inventory } from "./inventory.ts";
import { type Marked, writeTrashList } from "./trash-list.ts";

/**
 * Writes a trash list if there is anything new to delete, and returns the list's content. `inventory` describes what
 * the store holds, and `retention` divides its checkpoints into `keep` and `go`. `by` makes the list's name unique.
 */
export async function mark(
  objects: ObjectStore,
  cluster: string,
  { inventory, retention, by }: { readonly inventory: Inventory; readonly retention: Retention; readonly by: string },
): Promise<Marked> {
  const { nowMs, trashLists, chunks } = inventory;
  // A list that is too old will never be swept, so whatever remains of it has to be marked again.
  const activeLists = trashLists.filter(({ markedAtMs }) => nowMs - markedAtMs < SWEEP_UNTIL_MS);
  // If an object was written after the list, it is a new object under a reused name, and the list does not apply to it.
  const isMarked = ({ key, modifiedAtMs }: StoredObject): boolean =>
    activeLists.some((list) => list.objects.has(key) && modifiedAtMs <= list.markedAtMs);
  const neededChunks = new Set(retention.keep.flatMap(({ id }) => chunks.get(id) ?? []));
  // Spare the chunks of the last day (`GRACE_MS`), which may belong to a checkpoint that is still being uploaded.
  const chunksToMark = (await objects.list(chunkPrefix(cluster))).filter(
    (it) => !neededChunks.has(it.key) && nowMs - it.modifiedAtMs >= GRACE_MS && !isMarked(it),
  );
  const expiredCheckpointIds = retention.go.map(({ id }) => id);
  const marked = {
    manifests: expiredCheckpointIds.filter((id) => !activeLists.some(({ manifests }) => manifests.has(id))),
    objects: chunksToMark.map(({ key }) => key).slice(0, MARKED_MAX),
  };
  const hasAnythingToMark = marked.manifests.length + marked.objects.length > 0;
  if (hasAnythingToMark) await writeTrashList(objects, cluster, marked, { atMs: nowMs, by });
  return marked;
}
