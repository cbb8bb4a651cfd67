/**
 * The second phase of pruning old checkpoints. It deletes the objects that `mark.ts` put on a trash list at least a day
 * ago, provided that they are still not needed. It also deletes obsolete bookkeeping objects, such as old trash lists.
 *
 * Manifests are deleted first, each delta before its parent, and then chunks. If the process is killed at any point,
 * all remaining checkpoints are therefore complete. At worst some unused chunks remain, which the next run marks.
 * An object that the bucket has locked is left for a later run, together with everything that it depends on.
 */
import { AppError } from "@patina/base";
import { chunkPrefix, manifestKey } from "../manifest/keys.ts";
import type { ObjectStore, StoredObject } from "../object-store.ts";
import type { Retention } from "../retention/retention.ts";
import { isLocked } from "../store-failure.ts";
import { GRACE_MS, SWEEP_MS_MAX, SWEEP_UNTIL_MS } from "./gc-timing.ts";
import type { Inventory } from "./inventory.ts";
import { obsoleteRecordKeys } from "./obsolete-records.ts";

export interface Swept {
  readonly manifests: number;
  readonly objects: number;
  /** The total size of the deleted chunks, as stored. */
  readonly bytes: number;
  /** The number of deletions that the bucket's lock rules refused, if there were any. */
  readonly locked?: number;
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
  let locked = 0;
  const remove = remover(objects, nowMs, () => locked++);
  // A marked checkpoint is deleted only if the retention policy still wants it gone (`go`).
  const dueCheckpoints = retention.go.filter(({ id }) => dueLists.some(({ manifests }) => manifests.has(id)));
  const parents = new Map(inventory.stored.map(({ id, parent }) => [id, parent]));
  const deletedIds = new Set<string>();
  const neededByLocked = new Set<string>();
  for (const { id } of childrenFirst(dueCheckpoints, parents)) {
    if (neededByLocked.has(id)) continue;
    if (await remove(manifestKey(cluster, id))) deletedIds.add(id);
    else addAncestors(id, parents, neededByLocked);
  }
  const unreferencedChunks =
    dueLists.length === 0 ? [] : await listUnreferencedChunks(objects, cluster, inventory, deletedIds);
  // A chunk that was written after the list is a new object under a reused name, and must stay.
  const isDue = (key: string, modifiedAtMs: number): boolean =>
    dueLists.some((list) => list.objects.has(key) && modifiedAtMs <= list.markedAtMs);
  const dueChunks = unreferencedChunks.filter(({ key, modifiedAtMs }) => isDue(key, modifiedAtMs));
  const deletedChunks: StoredObject[] = [];
  for (const chunk of dueChunks) if (await remove(chunk.key)) deletedChunks.push(chunk);
  for (const key of await obsoleteRecordKeys(objects, cluster, inventory)) await remove(key);
  return {
    manifests: deletedIds.size,
    objects: deletedChunks.length,
    bytes: deletedChunks.reduce((sum, { bytes }) => sum + bytes, 0),
    ...(locked > 0 && { locked }),
  };
}

/**
 * Puts each checkpoint before its parent. Sorting by id is not enough, because a restore's initial checkpoint has
 * generation 0, and a delta can have the same time as its parent.
 */
function childrenFirst(due: Retention["go"], parents: ReadonlyMap<string, string | null>): Retention["go"] {
  const withDepth = due.map((verdict) => {
    const ancestors = new Set<string>();
    addAncestors(verdict.id, parents, ancestors);
    return { verdict, depth: ancestors.size };
  });
  return withDepth.sort((a, b) => b.depth - a.depth).map(({ verdict }) => verdict);
}

function addAncestors(id: string, parents: ReadonlyMap<string, string | null>, found: Set<string>): void {
  for (let next = parents.get(id); typeof next === "string" && !found.has(next); next = parents.get(next))
    found.add(next);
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
 * could resume, and delete objects that have been written again in the meantime. The function returns false for a
 * locked object.
 */
function remover(objects: ObjectStore, beganMs: number, onLocked: () => void): (key: string) => Promise<boolean> {
  let deletes = 0;
  return async (key) => {
    const isClockCheckDue = deletes++ % DELETES_PER_CLOCK_CHECK === 0;
    if (isClockCheckDue && (await objects.now()) - beganMs > SWEEP_MS_MAX) {
      throw new AppError("object-store-timeout", `pruning ${objects.url} took too long and stopped`, {
        hint: "The next run continues it.",
      });
    }
    try {
      await objects.delete(key);
      return true;
    } catch (thrown) {
      if (!isLocked(thrown)) throw thrown;
      onLocked();
      return false;
    }
  };
}
