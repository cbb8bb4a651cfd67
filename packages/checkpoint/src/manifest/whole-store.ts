/**
 * Finds checkpoints across all clusters of an object store. Commands use this when they have a store's URL but do not
 * know which clusters it holds, for example to list its content or to move it.
 */
import { AppError } from "@patina/base";
import type { ObjectStore } from "../object-store.ts";
import type { CatalogEntry } from "./branches.ts";
import { clusterOfKey, manifestIdOf, partsOfId } from "./keys.ts";

/** Finding a folder takes one listing. */
const LISTINGS_MAX = 200;

/** Returns the checkpoints of each cluster, from a single listing of all objects. */
export async function listAllCheckpoints(objects: ObjectStore): Promise<Map<string, CatalogEntry[]>> {
  const byCluster = new Map<string, CatalogEntry[]>();
  for (const { key, bytes } of await objects.list("v1/")) {
    const cluster = clusterOfKey(key);
    const id = manifestIdOf(key) ?? "";
    const parts = partsOfId(id);
    if (cluster === undefined || parts === undefined) continue;
    if (!byCluster.has(cluster)) byCluster.set(cluster, []);
    byCluster.get(cluster)?.push({ id, ...parts, manifestBytes: bytes });
  }
  return byCluster;
}

/** Whether any cluster has written to the store. This works without the store's encryption key. */
export async function hasCheckpoints(objects: ObjectStore): Promise<boolean> {
  return (await objects.list("v1/", { most: 1 })).length > 0;
}

/** Returns the names of the folders in `parent`. It skips from one to the next, because each can hold many objects. */
export async function foldersIn(objects: ObjectStore, parent: string): Promise<string[]> {
  const folders: string[] = [];
  let after = parent;
  for (let listings = 0; listings < LISTINGS_MAX; listings++) {
    const [next] = await objects.list(parent, { after, most: 1 });
    if (next === undefined) return folders;
    const folder = /^([^/]+)\//.exec(next.key.slice(parent.length))?.[1];
    if (folder !== undefined) folders.push(folder);
    after = folder === undefined ? next.key : `${parent}${folder}/~`; // A tilde sorts after every character of a key.
  }
  throw new AppError("object-store", `${parent} has ${LISTINGS_MAX} or more entries`);
}
