/**
 * Members leave a notice in the object store for each revoked host. The revocation itself is a replicated row, but a
 * revoked host may be unable to reach any member, and would then never receive that row. It learns of its revocation
 * from the notice instead.
 */
import type { ObjectStore } from "../object-store.js";
import { noticeKey, noticePrefix } from "./keys.js";
import { textAt, UNREADABLE_TEXT } from "./record-text.js";
import { readSpare, type Spare } from "./spare.js";

/** The content of every notice. Only the notice's key says which host is revoked. */
export const NOTICE = '{"fmt":1}';

export async function postNotices(objects: ObjectStore, cluster: string, nodes: readonly string[]): Promise<void> {
  const posted = new Set((await objects.list(noticePrefix(cluster))).map(({ key }) => key));
  for (const key of nodes.map((node) => noticeKey(cluster, node)))
    if (!posted.has(key)) await objects.putIfAbsent(key, Buffer.from(NOTICE));
}

/**
 * Whether the store says that `node` is revoked. A notice that fails authentication may be forged, so it counts only if
 * the spare (see `spare.ts`) has a copy. Pass `spare` if it has already been read.
 */
export async function hasNotice(objects: ObjectStore, cluster: string, node: string, spare?: Spare): Promise<boolean> {
  const key = noticeKey(cluster, node);
  const text = await textAt(objects, key);
  if (text !== undefined && text !== UNREADABLE_TEXT) return true;
  return (spare ?? (await readSpare(objects, cluster))).copies.some((copy) => copy.key === key);
}
