/**
 * Writes and reads the notices in the object store that tell hosts of their revocation. The revocation itself is a
 * replicated row. A revoked host may be unable to reach any member, and would then never receive that row, so the
 * members also post a notice.
 */
import type { ObjectStore } from "../object-store.ts";
import { noticeKey, noticePrefix } from "./keys.ts";
import { readRecordText, UNREADABLE_TEXT } from "./record-text.ts";
import { readSpare, type Spare } from "./spare.ts";

/** The content of every notice. Only the notice's object key (its path) says which host is revoked. */
export const NOTICE = '{"fmt":1}';

export async function postRevocationNotices(
  objects: ObjectStore,
  cluster: string,
  nodes: readonly string[],
): Promise<void> {
  const posted = new Set((await objects.list(noticePrefix(cluster))).map(({ key }) => key));
  for (const key of nodes.map((node) => noticeKey(cluster, node)))
    if (!posted.has(key)) await objects.putIfAbsent(key, Buffer.from(NOTICE));
}

/**
 * Whether the store says that `node` is revoked. The "spare" is an object in which agents keep backup copies of the
 * notices and other small records. Pass it if it has already been read.
 */
export async function hasRevocationNotice(
  objects: ObjectStore,
  cluster: string,
  node: string,
  spare?: Spare,
): Promise<boolean> {
  const key = noticeKey(cluster, node);
  const text = await readRecordText(objects, key);
  // A notice that fails authentication is read as `UNREADABLE_TEXT`.
  const hasAuthenticNotice = text !== undefined && text !== UNREADABLE_TEXT;
  if (hasAuthenticNotice) return true;
  // The notice is missing or unreadable, which proves nothing: a real notice may have expired from the bucket, and an
  // unreadable notice may be forged. The host counts as revoked if the spare has a copy of the notice.
  const { copies } = spare ?? (await readSpare(objects, cluster));
  return copies.some((copy) => copy.key === key);
}
