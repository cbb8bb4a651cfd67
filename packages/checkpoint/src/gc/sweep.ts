/**
 * The second phase of pruning old checkpoints. It deletes the objects that `mark.ts` put on a trash list at least a day
 * ago, provided that they are still not needed. It also deletes obsolete bookkeeping objects, such as old trash lists.
 *
 * Manifests are deleted first, each delta before its parent, and then chunks. If the process is killed at any point,
 * all remaining checkpoints are therefore complete. At worst some unused chunks remain, which the next run marks.
 */
import { AppError } from "@patina/base";
import { chunkPrefix, manifestKey } from "../manifest/keys.js";
import type { ObjectStore } from "../object-store.js";
import type { Retention } from "../retention/retention.js";
import { GRACE_MS, SWEEP_MS_MAX, SWEEP_UNTIL_MS } from "./gc-timing.js";
import type { Inventory } from "./inventory.js";
import { obsoleteRecordKeys } from "./obsolete-records.js";

export interface Swept {
  readonly manifests: number;
  readonly objects: number;
  /** The total size of the deleted chunks, as stored. */
  readonly bytes: number;
}

const DELETES_PER_CLOCK_CHECK = 100;

export async function sweep(
  objects: ObjectStore,
  cluster: string,
  { inventory, retention }: { readonly inventory: Inventory; readonly retention: Retention },
): Promise<Swept> {
  const { nowMs, trashLists } = inventory;
  // A list may be swept from one day after it was written, until it is four days old.
  const dueLists = trashLists.filter(({ markedAtMs }) => {
    const ageMs = nowMs - markedAtMs;
    return ageMs >= GRACE_MS && ageMs < SWEEP_UNTIL_MS;
  });
  const remove = remover(objects, nowMs);
  // A marked checkpoint is deleted only if the retention policy still wants it gone (`go`, which is newest first).
  const deletedCheckpoints = retention.go.filter(({ id }) => dueLists.some(({ manifests }) => manifests.has(id)));
  for (const { id } of deletedCheckpoints) await remove(manifestKey(cluster, id));
  const unreferencedChunks =
    dueLists.length === 0
      ? []
      : await listUnreferencedChunks(objects, cluster, inventory, new Set(deletedCheckpoints.map(({ id }) => id)));
  // A chunk that was written after the list is a new object under a reused name, and must stay.
  const isDue = (key: string, modifiedAtMs: number): boolean =>
    dueLists.some((list) => list.objects.has(key) && modifiedAtMs <= list.markedAtMs);
  const deletedChunks = unreferencedChunks.filter(({ key, modifiedAtMs }) => isDue(key, modifiedAtMs));
  for (const { key } of deletedChunks) await remove(key);
  for (const key of await obsoleteRecordKeys(objects, cluster, inventory)) await remove(key);
  return {
    manifests: deletedCheckpoints.length,
    objects: deletedChunks.length,
    bytes: deletedChunks.reduce((sum, { bytes }) => sum + bytes, 0),
  };
}

/** Chunks that no remaining manifest refers to. */
async function listUnreferencedChunks(
  objects: ObjectStore,
  cluster: string,
  { chunks }: Inventory,
  deletedIds: ReadonlySet<string>,
): ReturnType<ObjectStore["list"]> {
  const needed = new Set([...chunks].flatMap(([id, keys]) => (deletedIds.has(id) ? [] : keys)));
  return (await objects.list(chunkPrefix(cluster))).filter(({ key }) => !needed.has(key));
}

/**
 * Returns a delete function that fails once `SWEEP_MS_MAX` has passed. Otherwise a process that was suspended for days
 * could resume, and delete objects that have been written again in the meantime.
 */
function remover(objects: ObjectStore, beganMs: number): (key: string) => Promise<void> {
  let deletes = 0;
  return async (key) => {
    const isClockCheckDue = deletes++ % DELETES_PER_CLOCK_CHECK === 0;
    if (isClockCheckDue && (await objects.now()) - beganMs > SWEEP_MS_MAX) {
      throw new AppError("object-store-timeout", `pruning ${objects.url} took too long and stopped`, {
        hint: "The next run continues it.",
      });
    }
    await objects.delete(key);
  };
}
