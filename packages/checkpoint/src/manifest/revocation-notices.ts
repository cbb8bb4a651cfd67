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
 * Whether the store says that `node` is revoked. The "spare" is an object in which agents keep backup copies of the
 * notices and other small records. Pass it if it has already been read.
 */
export async function hasNotice(objects: ObjectStore, cluster: string, node: string, spare?: Spare): Promise<boolean> {
  const key = noticeKey(cluster, node);
  const text = await textAt(objects, key);
  const hasAuthenticNotice = text !== undefined && text !== UNREADABLE_TEXT;
  if (hasAuthenticNotice) return true;
  // A missing notice may have expired from the bucket, and an unreadable one may be forged, so the copies decide.
  const { copies } = spare ?? (await readSpare(objects, cluster));
  return copies.some((copy) => copy.key === key);
}
