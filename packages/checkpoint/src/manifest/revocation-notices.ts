/** Tells a revoked host through the store, since it may reach no member. The revocation itself is a row of the cluster. */
import type { ObjectStore } from "../object-store.js";
import { noticeKey, noticePrefix } from "./keys.js";
import { readSpare, type Spare, textAt } from "./spare.js";

export const NOTICE = '{"fmt":1}';

export async function postNotices(objects: ObjectStore, cluster: string, nodes: readonly string[]): Promise<void> {
  const posted = new Set((await objects.list(noticePrefix(cluster))).map(({ key }) => key));
  for (const key of nodes.map((node) => noticeKey(cluster, node)))
    if (!posted.has(key)) await objects.putIfAbsent(key, Buffer.from(NOTICE));
}

/** A notice that the store's key does not open may be forged, so only its copy counts. `spare` saves reading that again. */
export async function hasNotice(objects: ObjectStore, cluster: string, node: string, spare?: Spare): Promise<boolean> {
  const key = noticeKey(cluster, node);
  if (((await textAt(objects, key)) ?? "") !== "") return true;
  return (spare ?? (await readSpare(objects, cluster))).copies.some((copy) => copy.key === key);
}
