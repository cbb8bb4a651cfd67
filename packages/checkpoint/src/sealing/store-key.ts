/**
 * Finds or creates the store's key, the secret with which an object store is "sealed" (signed or encrypted).
 *
 * The store has its checkpoints under `v1/`, and numbered records under `sealing/`. Every record holds an encrypted
 * copy of the store's key. A record "opens" if the operator's key file (the `ring`) can decrypt it. One such record is
 * enough, so an older key file keeps working until its records are deleted.
 */
import { AppError } from "@patina/base";
import { CLUSTER_MOVE_MARKER, CONTENT_NAMED } from "../manifest/keys.ts";
import type { ObjectStore, StoredObject } from "../object-store.ts";
import { sealingMismatchError, noUsableRecordError, recordLostError, unsealedStoreError } from "./key-errors.ts";
import { type Opened, repairFlippedBit, wrapKey } from "./key-record.ts";
import type { Entropy, KeyRing } from "./key-ring.ts";
import { looksSealed } from "./seals.ts";
import {
  addRecords,
  KEY_COPIES,
  listRecords,
  type ReadRecord,
  readRecords,
  recordName,
  recordNumber,
} from "./stored-key-records.ts";

/** How many of the newest records are searched for a flipped bit if no record opens. */
const REPAIR_TRIES_MAX = 4;
/**
 * How many objects are sampled to tell whether a store without a usable record is sealed. A single object might be
 * damaged.
 */
const SAMPLES_MAX = 8;

/** The store's key, and the record in which it was found. */
export interface StoreKey {
  readonly key: Buffer;
  /** The record's path. */
  readonly object: string;
  /** The record's content. */
  readonly bytes: Uint8Array;
}

export interface KeySearch {
  readonly found: StoreKey | undefined;
  /** The records that did not open, newest first. */
  readonly failed: readonly ReadRecord[];
}

/**
 * Tries the records, newest first, until one opens. Throws `sealing-mismatch` if the store is only signed while the key
 * file is for encryption, or the reverse.
 */
export async function tryKeyRecords(store: ObjectStore, ring: KeyRing): Promise<KeySearch> {
  const failed: ReadRecord[] = [];
  const foundIn = ({ object, bytes }: ReadRecord, { mode, key }: Opened): KeySearch => {
    if (mode === ring.mode) return { found: { key, object, bytes }, failed };
    throw sealingMismatchError(store, `is ${mode}, the key file says ${ring.mode}`, "Use the key file of this store.");
  };
  for await (const record of readRecords(store, await listRecords(store), ring)) {
    if (record.reading.kind === "opened") return foundIn(record, record.reading);
    failed.push(record);
  }
  for (const record of failed.slice(0, REPAIR_TRIES_MAX)) {
    const repaired = repairFlippedBit(record.bytes, ring);
    if (repaired !== undefined) return foundIn(record, repaired);
  }
  return { found: undefined, failed };
}

/**
 * Returns the store's key, or undefined if the store is empty and has no key yet. Throws with the reason if no record
 * opens.
 */
export async function loadStoreKey(store: ObjectStore, ring: KeyRing): Promise<StoreKey | undefined> {
  const { found, failed } = await tryKeyRecords(store, ring);
  if (found !== undefined) return found;
  if (failed.length > 0) throw noUsableRecordError(store, failed, ring);
  const listed = await store.list("v1/");
  // A cluster can move away before it has written anything, and then leaves only its markers.
  if (listed.every(({ key }) => CLUSTER_MOVE_MARKER.test(key))) return undefined;
  // The store had no records, but has checkpoints. Another process may just have written both, so search again.
  const keyCreatedMeanwhile = (await tryKeyRecords(store, ring)).found;
  if (keyCreatedMeanwhile !== undefined) return keyCreatedMeanwhile;
  // The store has objects but no key record. Either it was never sealed, or it has lost its records.
  const samples = await samplesOf(store, listed);
  const wasSealed = samples.some(({ stored }) => looksSealed(stored));
  throw wasSealed ? recordLostError(store) : unsealedStoreError(store);
}

/** Returns the path (`key`, as in S3) and the bytes of a few of the listed objects. */
export async function samplesOf(
  store: ObjectStore,
  listed: readonly StoredObject[],
): Promise<{ key: string; stored: Uint8Array }[]> {
  const samples: { key: string; stored: Uint8Array }[] = [];
  // Skip the data chunks (`CONTENT_NAMED`). A chunk looks the same in a signed and an unsealed store, so it cannot show
  // whether the store is sealed. Neither can a move marker.
  const records = listed.filter(({ key }) => !CONTENT_NAMED.test(key) && !CLUSTER_MOVE_MARKER.test(key));
  for (const { key: path } of records.slice(0, SAMPLES_MAX)) {
    const stored = await store.get(path);
    if (stored !== undefined) samples.push({ key: path, stored });
  }
  return samples;
}

/** Returns the existing key or creates one. Processes that do so at once all get the same key. */
export async function loadOrCreateStoreKey(store: ObjectStore, ring: KeyRing, entropy: Entropy): Promise<StoreKey> {
  return (await loadStoreKey(store, ring)) ?? recordStoreKey(store, ring, entropy, Buffer.from(entropy(32)), []);
}

/**
 * Writes records of `key` to a store in which no record opens, and returns the store's key. If another process writes
 * its record first, the result is that process's key.
 */
export async function recordStoreKey(
  store: ObjectStore,
  ring: KeyRing,
  entropy: Entropy,
  key: Buffer,
  failed: KeySearch["failed"],
): Promise<StoreKey> {
  // Concurrent processes all try to create the same record: the next after the newest, `failed[0]`. Only one process
  // succeeds, and adds further copies. Every process then reads the winner's key back.
  const nextNumber = recordNumber(failed[0]?.object) + 1;
  const newRecord = (): Uint8Array => wrapKey(key, ring, entropy);
  const isWinner = (await store.putIfAbsent(recordName(nextNumber), newRecord())) === "created";
  if (isWinner) await addRecords(store, nextNumber, KEY_COPIES - 1, newRecord);
  const recordedKey = await loadStoreKey(store, ring);
  if (recordedKey !== undefined) return recordedKey;
  throw new AppError("object-store", `${store.url} does not list ${recordName(nextNumber)}, which was just written`);
}
