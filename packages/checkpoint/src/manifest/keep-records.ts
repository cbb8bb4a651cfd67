/**
 * Maintains the small records that a cluster keeps beside its checkpoints: the newest generation's record, the owner
 * records and the revocation notices. A new checkpoint cannot replace them, so they are copied into an object called
 * the spare (see `spare.ts`). The agents' five-minute check calls this file to renew the spare, and to recreate missing
 * records from it. Nothing is overwritten or deleted.
 */
import type { ObjectStore } from "../object-store.js";
import { recordedGeneration, generationInSpare } from "./generation.js";
import { generationKey, noticeKey, noticePrefix, ownerPrefix } from "./keys.js";
import { NOTICE } from "./revocation-notices.js";
import { type Copy, readSpare, textAt, textsOf, writeSpare } from "./spare.js";

export interface KeptRecords {
  /** The keys of records that were missing and have been recreated. */
  readonly putBack: readonly string[];
  /** The keys of damaged records. Readers use a copy instead if there is one. */
  readonly damaged: readonly string[];
}

/**
 * The spare is rewritten daily, long before a bucket's expiry rule can delete it. The shortest supported rule is a
 * week.
 */
const RENEW_AFTER_MS = 86_400_000;
/**
 * A spare keeps only this many of the newest notices. Hosts that were revoked earlier no longer have a valid
 * certificate.
 */
const NOTICES_MAX = 10_000;

/**
 * Renews the spare if necessary, and recreates missing records. `revoked` lists the nodes that need a revocation
 * notice, in addition to those in the spare. The number of requests depends only on the number of owner records.
 */
export async function keepRecords(
  objects: ObjectStore,
  cluster: string,
  revoked: readonly string[] = [],
): Promise<KeptRecords> {
  const spare = await readSpare(objects, cluster);
  const keysAt = async (prefix: string): Promise<string[]> => (await objects.list(prefix)).map(({ key }) => key);
  const copiedKeysAt = (prefix: string): string[] =>
    spare.copies.flatMap(({ key }) => (key.startsWith(prefix) ? key : []));
  const generation = Math.max(await recordedGeneration(objects, cluster), generationInSpare(spare));
  const ownerKeys = [
    ...new Set([...copiedKeysAt(ownerPrefix(cluster)), ...(await keysAt(ownerPrefix(cluster)))]),
  ].sort();
  const copies: Copy[] = [];
  const keysInStore = new Set(await keysAt(noticePrefix(cluster)));
  const damaged: string[] = [];
  // Generation 0 means that the cluster was never restored, and so has no generation record.
  const generationKeys = generation === 0 ? [] : [generationKey(cluster, generation)];
  for (const key of [...generationKeys, ...ownerKeys]) {
    const stored = await textAt(objects, key);
    const validTexts = textsOf(key, stored, spare.copies);
    copies.push(...validTexts.map((text) => ({ key, text })));
    if (stored !== undefined) keysInStore.add(key);
    if (stored !== undefined && !validTexts.includes(stored)) damaged.push(key);
  }
  // All notices have the same text, so they can be copied without being read.
  const noticeKeys = new Set([
    ...copiedKeysAt(noticePrefix(cluster)),
    ...revoked.map((node) => noticeKey(cluster, node)),
  ]);
  copies.push(...[...noticeKeys].slice(-NOTICES_MAX).map((key) => ({ key, text: NOTICE })));

  const isOld = (await objects.now()) - (spare.writtenAtMs ?? -Infinity) >= RENEW_AFTER_MS;
  const isChanged = JSON.stringify(copies) !== JSON.stringify(spare.copies);
  if (copies.length > 0 && (isOld || isChanged)) await writeSpare(objects, cluster, { ...spare, copies });
  // If a missing record has several copies, the map keeps the last one, which is the newest.
  const missing = new Map(copies.flatMap(({ key, text }) => (keysInStore.has(key) ? [] : [[key, text] as const])));
  for (const [key, text] of missing) await objects.putIfAbsent(key, Buffer.from(text));
  return { putBack: [...missing.keys()], damaged };
}
