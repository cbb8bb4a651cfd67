/** Tells a revoked host through the store, since it may reach no member. The revocation itself is a row of the cluster. */
import type { ObjectStore } from "../object-store.js";
import { noticeKey, noticePrefix } from "./keys.js";

export async function postNotices(objects: ObjectStore, cluster: string, nodes: readonly string[]): Promise<void> {
  const posted = new Set((await objects.list(noticePrefix(cluster))).map(({ key }) => key));
  for (const key of nodes.map((node) => noticeKey(cluster, node)))
    if (!posted.has(key)) await objects.putIfAbsent(key, Buffer.from('{"fmt":1}'));
}

export async function hasNotice(objects: ObjectStore, cluster: string, node: string): Promise<boolean> {
  return (await objects.get(noticeKey(cluster, node))) !== undefined;
}
