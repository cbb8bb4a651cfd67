/**
 * Reads and writes trash lists. A trash list is an object in the store that names the checkpoints and chunks which one
 * pruning run has marked for deletion. Another run deletes them a day later, unless they are needed again by then.
 */
import { z } from "zod";
import { canonicalBytes } from "../manifest/canonical-json.ts";
import { trashKey, trashPrefix } from "../manifest/keys.ts";
import { tryParseJsonBytes } from "../manifest/record-text.ts";
import type { ObjectStore } from "../object-store.ts";
import { isDamage } from "../store-failure.ts";

const trashListSchema = z.object({
  fmt: z.literal(1),
  cluster: z.string(),
  /** Ids of checkpoints. */
  manifests: z.array(z.string()),
  /** Keys of chunks. */
  objects: z.array(z.string()),
});

export interface TrashList {
  readonly key: string;
  readonly markedAtMs: number;
  readonly manifests: ReadonlySet<string>;
  readonly objects: ReadonlySet<string>;
}

export interface Marked {
  readonly manifests: readonly string[];
  readonly objects: readonly string[];
}

/** `by` becomes part of the list's key, so that two simultaneous runs write separate lists. */
export async function writeTrashList(
  objects: ObjectStore,
  cluster: string,
  { manifests, objects: keys }: Marked,
  { atMs, by }: { readonly atMs: number; readonly by: string },
): Promise<void> {
  const record = { fmt: 1, cluster, manifests, objects: keys };
  await objects.putIfAbsent(trashKey(cluster, atMs, by), canonicalBytes(record));
}

/**
 * Returns all lists, oldest first. A damaged list counts as empty, which only delays deletion until the next run marks
 * its objects again.
 */
export async function readTrashLists(objects: ObjectStore, cluster: string): Promise<TrashList[]> {
  const lists: TrashList[] = [];
  for (const { key, modifiedAtMs } of await objects.list(trashPrefix(cluster))) {
    const { manifests = [], objects: keys = [] } = (await readList(objects, key)) ?? {};
    lists.push({ key, markedAtMs: modifiedAtMs, manifests: new Set(manifests), objects: new Set(keys) });
  }
  return lists;
}

async function readList(objects: ObjectStore, key: string): Promise<Marked | undefined> {
  try {
    const bytes = await objects.get(key);
    return bytes && trashListSchema.safeParse(tryParseJsonBytes(bytes)).data;
  } catch (thrown) {
    if (!isDamage(thrown)) throw thrown;
    return undefined;
  }
}
