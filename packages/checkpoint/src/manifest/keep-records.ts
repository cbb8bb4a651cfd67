/**
 * Protects a cluster's permanent records from a bucket rule such as "delete objects after 30 days". Unlike checkpoints,
 * these small objects are written only once, so such a rule would eventually delete them:
 *
 * - A generation record gives the number of a restore, and the checkpoint from which the cluster started again.
 * - An owner record says which fleet may write to the store.
 * - A notice tells a host that it has been revoked.
 *
 * The records are therefore copied into one object, the spare. Every five minutes, agents call this file to write a new
 * spare if one is due, and to recreate missing records from it. Nothing is overwritten or deleted.
 */
import type { ObjectStore } from "../object-store.ts";
import { generationInSpare, NO_GENERATION, highestRecordedGeneration } from "./generation.ts";
import { generationKey, noticeKey, noticePrefix, ownerPrefix } from "./keys.ts";
import { readRecordText } from "./record-text.ts";
import { NOTICE } from "./revocation-notices.ts";
import { copiedKeysUnder, type Copy, readSpare, type Spare, validTextsOf, writeSpare } from "./spare.ts";

export interface KeptRecords {
  /** The keys of records that were missing and have been recreated. */
  readonly putBack: readonly string[];
  /** The keys of damaged records. Readers use a copy instead if there is one. */
  readonly damaged: readonly string[];
}

/**
 * A new spare is written daily, long before a bucket's expiry rule can delete it. The shortest supported rule is a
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
 * notice, in addition to those in the spare. Notices are only listed, whereas each other record is read.
 */
export async function backUpAndRecreateRecords(
  objects: ObjectStore,
  cluster: string,
  revoked: readonly string[] = [],
): Promise<KeptRecords> {
  const spare = await readSpare(objects, cluster);
  const recordKeys = await generationAndOwnerKeys(objects, cluster, spare);
  const storedNoticeKeys = await storedKeysUnder(noticePrefix(cluster), objects);
  const records = await inspectRecords(objects, recordKeys, spare);
  const copies = [...records.validCopies, ...noticeCopies(cluster, spare, revoked)];
  await renewSpare(objects, cluster, spare, copies);
  const putBack = await recreateMissing(objects, copies, new Set([...storedNoticeKeys, ...records.storedKeys]));
  return { putBack, damaged: records.damagedKeys };
}

/** Returns the keys of the newest generation's record and of all owner records, even if only their copies survive. */
async function generationAndOwnerKeys(objects: ObjectStore, cluster: string, spare: Spare): Promise<string[]> {
  const generation = Math.max(await highestRecordedGeneration(objects, cluster), generationInSpare(spare));
  const copiedKeys = copiedKeysUnder(ownerPrefix(cluster), spare.copies);
  const storedKeys = await storedKeysUnder(ownerPrefix(cluster), objects);
  const ownerKeys = [...new Set([...copiedKeys, ...storedKeys])].sort();
  const wasNeverRestored = generation === NO_GENERATION;
  return wasNeverRestored ? ownerKeys : [generationKey(cluster, generation), ...ownerKeys];
}

async function storedKeysUnder(prefix: string, objects: ObjectStore): Promise<string[]> {
  return (await objects.list(prefix)).map(({ key }) => key);
}

interface InspectedRecords {
  /**
   * The valid texts of each record, oldest first, from the store or the old spare. There are two if a record was lost,
   * and another was then written under its key.
   */
  readonly validCopies: Copy[];
  /** The records that exist in the store, including the damaged ones. */
  readonly storedKeys: string[];
  readonly damagedKeys: string[];
}

async function inspectRecords(objects: ObjectStore, keys: readonly string[], spare: Spare): Promise<InspectedRecords> {
  const records: InspectedRecords = { validCopies: [], storedKeys: [], damagedKeys: [] };
  for (const key of keys) {
    const storedText = await readRecordText(objects, key);
    const validTexts = validTextsOf(key, storedText, spare.copies);
    records.validCopies.push(...validTexts.map((text) => ({ key, text })));
    if (storedText === undefined) continue;
    records.storedKeys.push(key);
    if (!validTexts.includes(storedText)) records.damagedKeys.push(key);
  }
  return records;
}

/** All notices have the same text, so they can be copied without being read. */
function noticeCopies(cluster: string, spare: Spare, revoked: readonly string[]): Copy[] {
  const keys = new Set(copiedKeysUnder(noticePrefix(cluster), spare.copies));
  for (const node of revoked) keys.add(noticeKey(cluster, node));
  return [...keys].slice(-NOTICES_MAX).map((key) => ({ key, text: NOTICE }));
}

async function renewSpare(objects: ObjectStore, cluster: string, spare: Spare, copies: readonly Copy[]): Promise<void> {
  const nowMs = await objects.now();
  if (copies.length === 0) return;
  // A missing or damaged spare has no time, and counts as old.
  const isOld = spare.writtenAtMs === undefined || nowMs - spare.writtenAtMs >= RENEW_AFTER_MS;
  const isChanged = JSON.stringify(copies) !== JSON.stringify(spare.copies);
  if (isOld || isChanged) await writeSpare(objects, cluster, { ...spare, copies });
}

/** Writes each missing record from its newest copy, which is the last one. Returns the keys of those records. */
async function recreateMissing(
  objects: ObjectStore,
  copies: readonly Copy[],
  storedKeys: ReadonlySet<string>,
): Promise<string[]> {
  const missingTexts = new Map<string, string>();
  for (const { key, text } of copies) if (!storedKeys.has(key)) missingTexts.set(key, text);
  for (const [key, text] of missingTexts) await objects.putIfAbsent(key, Buffer.from(text));
  return [...missingTexts.keys()];
}
