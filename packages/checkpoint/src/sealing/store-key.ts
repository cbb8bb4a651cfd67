/**
 * Finds, creates and renews the key of a signed or encrypted ("sealed") object store. The key is kept in records named
 * `sealing/<10 digits>.json`, each of which is encrypted with a key from the operator's key file (the ring). All
 * records hold the same store key, so any one is enough. Copies, renewals and rotations all add records under new
 * numbers, so nothing has to be overwritten or deleted.
 *
 * Records are tried from the newest to the oldest, so an older key file keeps working until its records are deleted. A
 * wrong key file is detected here, before anything is downloaded.
 */
import { AppError } from "@patina/base";
import { CONTENT_NAMED } from "../manifest/keys.js";
import type { ObjectStore, StoredObject } from "../object-store.js";
import { repairFlippedBit, type Opened, type UnwrapResult, readRecord, wrapKey } from "./key-record.js";
import type { Entropy, KeyRing } from "./key-ring.js";
import { looksSealed } from "./seals.js";

export const SEALING = "sealing/";
const RECORD_NAME = /^sealing\/(\d{10})\.json$/;

/** How many intact records a store should have for the ring's current key. */
export const KEY_COPIES = 2;
/** At this age records are renewed, well before a bucket's expiry rule of one week could delete them. */
const RENEWED_AFTER_MS = 4 * 86_400_000;
/** The most records to read. Renewals produce about this many in five years. */
const READ_MAX = 1000;
/** If no record opens, this many of the newest are searched for a flipped bit. */
const REPAIR_TRIES_MAX = 4;
/**
 * How many objects are sampled to tell whether a store without a usable record is sealed. A single object might be
 * damaged.
 */
const SAMPLES_MAX = 8;

/** The store's key, with the name and the bytes of the record that it was found in. */
export interface StoreKey {
  readonly key: Buffer;
  readonly object: string;
  readonly bytes: Uint8Array;
}

interface ReadRecord {
  readonly object: string;
  readonly modifiedAtMs: number;
  readonly bytes: Uint8Array;
  readonly reading: UnwrapResult;
}

export interface KeySearch {
  readonly found: StoreKey | undefined;
  /** The records that did not open, newest first. */
  readonly failed: readonly ReadRecord[];
}

/**
 * Looks for a record that the ring can decrypt. Throws `sealing-mismatch` if the store and the key file have different
 * modes.
 */
export async function searchStoreKey(store: ObjectStore, ring: KeyRing): Promise<KeySearch> {
  const failed: ReadRecord[] = [];
  const foundIn = ({ object, bytes }: ReadRecord, { mode, key }: Opened): KeySearch => {
    if (mode === ring.mode) return { found: { key, object, bytes }, failed };
    throw mismatch(store, `is ${mode}, the key file says ${ring.mode}`, "Use the key file of this store.");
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
export async function findStoreKey(store: ObjectStore, ring: KeyRing): Promise<StoreKey | undefined> {
  const { found, failed } = await searchStoreKey(store, ring);
  if (found !== undefined) return found;
  if (failed.length > 0) throw noUsableRecordError(store, failed, ring);
  const listed = await store.list("v1/");
  if (listed.length === 0) return undefined;
  // Another process may have begun to fill the store since its records were listed.
  const keyCreatedMeanwhile = (await searchStoreKey(store, ring)).found;
  if (keyCreatedMeanwhile !== undefined) return keyCreatedMeanwhile;
  // The store has objects but no key record. Either it was never sealed, or it has lost its records.
  if (!(await samplesOf(store, listed)).some(({ stored }) => looksSealed(stored))) throw unsealedStore(store);
  throw new AppError(
    "sealing-record-lost",
    `${store.url} is signed or encrypted, but has no record of its key under ${SEALING}`,
    {
      hint: RECORD_LOST,
      details: { store: store.url },
    },
  );
}

/** Reads a few of the listed objects. It skips data chunks, because a signed store leaves those unchanged. */
export async function samplesOf(
  store: ObjectStore,
  listed: readonly StoredObject[],
): Promise<{ key: string; stored: Uint8Array }[]> {
  const samples = [];
  for (const { key } of listed.filter((it) => !CONTENT_NAMED.test(it.key)).slice(0, SAMPLES_MAX)) {
    const stored = await store.get(key);
    if (stored !== undefined) samples.push({ key, stored });
  }
  return samples;
}

/** Returns the existing key or creates one. Processes that do so at once all get the same key. */
export async function makeStoreKey(store: ObjectStore, ring: KeyRing, entropy: Entropy): Promise<StoreKey> {
  return (await findStoreKey(store, ring)) ?? recordStoreKey(store, ring, entropy, Buffer.from(entropy(32)), []);
}

/** Whether writing this object may create the store's key. If two processes write it at once, only one may succeed. */
export function isFirstKeyRecord(object: string): boolean {
  return object === recordName(1);
}

/**
 * Writes records of `key` to a store in which no record opens. If another process was faster, it returns that process's
 * key instead.
 */
export async function recordStoreKey(
  store: ObjectStore,
  ring: KeyRing,
  entropy: Entropy,
  key: Buffer,
  failed: KeySearch["failed"],
): Promise<StoreKey> {
  // `failed` is sorted newest first. All processes compete for the next number, and only the winner adds the copies.
  const lastNumber = numberOf(failed[0]?.object);
  if ((await store.putIfAbsent(recordName(lastNumber + 1), wrapKey(key, ring, entropy))) === "created")
    await addRecords(store, lastNumber + 1, KEY_COPIES - 1, () => wrapKey(key, ring, entropy));
  const recordedKey = await findStoreKey(store, ring);
  if (recordedKey !== undefined) return recordedKey;
  throw new AppError(
    "object-store",
    `${store.url} does not list ${recordName(lastNumber + 1)}, which was just written`,
  );
}

/** The state of the newest records for a ring's current key. */
export interface KeyCopies {
  /** When each intact record was written. The list has at most `KEY_COPIES` entries. */
  readonly intactAtMs: readonly number[];
  /** The names of damaged records that were found before enough intact ones. */
  readonly damaged: readonly string[];
  /** The highest record number, or 0 if there are no records. */
  readonly newest: number;
}

/** Inspects the key records without changing anything. */
export async function keyCopiesIn(store: ObjectStore, ring: KeyRing): Promise<KeyCopies> {
  const listed = await listRecords(store);
  const intactAtMs: number[] = [];
  const damaged: string[] = [];
  for await (const { object, modifiedAtMs, reading } of readRecords(store, listed, ring)) {
    if (reading.kind === "junk" || reading.kind === "refused") damaged.push(object);
    if (!isCurrent(reading, ring)) continue;
    intactAtMs.push(modifiedAtMs);
    if (intactAtMs.length === KEY_COPIES) break;
  }
  return { intactAtMs, damaged, newest: numberOf(listed[0]?.key) };
}

/** What `keepKeyCopies` wrote and found. */
export interface KeptKey {
  readonly written: readonly string[];
  readonly damaged: readonly string[];
  /** True if new records were needed because of damage or loss, rather than as a routine renewal. */
  readonly isRepair: boolean;
}

/**
 * Makes sure that the ring's current key has enough recent records. Call it only if the ring still opens a record.
 * Otherwise an agent with an old key file would make a retired key valid again.
 */
export async function keepKeyCopies(
  store: ObjectStore,
  ring: KeyRing,
  entropy: Entropy,
  key: Buffer,
): Promise<KeptKey> {
  const { intactAtMs, damaged, newest } = await keyCopiesIn(store, ring);
  const nowMs = await store.now();
  const recentCount = intactAtMs.filter((atMs) => nowMs - atMs < RENEWED_AFTER_MS).length;
  const written = await addRecords(store, newest, recentCount < KEY_COPIES ? KEY_COPIES : 0, () =>
    wrapKey(key, ring, entropy),
  );
  // Records are written in pairs, so a single recent record means that its twin is lost.
  const isCopyMissing = intactAtMs.length < KEY_COPIES || recentCount > 0;
  return { written, damaged, isRepair: written.length > 0 && (damaged.length > 0 || isCopyMissing) };
}

/** Wraps the store's key with the ring's current key as well. Does nothing if that was done before. */
export async function rewrapStoreKey(store: ObjectStore, ring: KeyRing, entropy: Entropy): Promise<void> {
  const { key } = await makeStoreKey(store, ring, entropy);
  await keepKeyCopies(store, ring, entropy, key);
  if (await isRotated(store, ring)) return;
  throw mismatch(store, "is having its key records changed by another process", "Run the command again.");
}

/** Whether the ring's current key opens the store. If not, a rotation was interrupted. */
export async function isRotated(store: ObjectStore, ring: KeyRing): Promise<boolean> {
  const { newest, intactAtMs } = await keyCopiesIn(store, ring);
  // A store without any records has nothing to rotate.
  return newest === 0 || intactAtMs.length > 0;
}

/**
 * Deletes the records that the ring's current key does not open, so that older keys stop working. If the current key
 * opens no record, it deletes nothing, because the store's key would be lost.
 */
export async function retireOldKeys(store: ObjectStore, ring: KeyRing): Promise<void> {
  const current: string[] = [];
  const old: string[] = [];
  for await (const { object, reading } of readRecords(store, await listRecords(store), ring, Infinity))
    (isCurrent(reading, ring) ? current : old).push(object);
  if (current.length > 0) for (const object of old) await store.delete(object);
}

export async function isSealed(store: ObjectStore): Promise<boolean> {
  return (await listRecords(store)).length > 0;
}

function isCurrent(reading: UnwrapResult, ring: KeyRing): boolean {
  return reading.kind === "opened" && reading.by === ring.keys[0]?.id;
}

/** Writes up to `count` records. If a number is taken, another process is doing the same work, so this one stops. */
async function addRecords(
  store: ObjectStore,
  lastNumber: number,
  count: number,
  make: () => Uint8Array,
): Promise<string[]> {
  const written: string[] = [];
  while (written.length < count) {
    const name = recordName(lastNumber + written.length + 1);
    if ((await store.putIfAbsent(name, make())) === "exists") break;
    written.push(name);
  }
  return written;
}

/** Lists the key records, newest first. */
async function listRecords(store: ObjectStore): Promise<StoredObject[]> {
  return (await store.list(SEALING)).filter(({ key }) => RECORD_NAME.test(key)).reverse();
}

async function* readRecords(
  store: ObjectStore,
  listed: readonly StoredObject[],
  ring: KeyRing,
  most = READ_MAX,
): AsyncGenerator<ReadRecord> {
  for (const { key: object, modifiedAtMs } of listed.slice(0, most)) {
    const bytes = await store.get(object);
    // A listed record can be missing if a rotation has just deleted it.
    if (bytes !== undefined) yield { object, modifiedAtMs, bytes, reading: readRecord(bytes, ring) };
  }
}

const RECORD_LOST =
  "An agent that has run since before the loss writes the record again: do not restart it. Otherwise bring back an earlier version of the object. The key file alone does not open the store.";

/** Returns the error that explains why none of the records opens. */
export function noUsableRecordError(store: ObjectStore, failed: KeySearch["failed"], ring: KeyRing): AppError {
  const idsOf = (kind: "other" | "refused"): string[] => [
    ...new Set(failed.flatMap(({ reading }) => (reading.kind === kind ? reading.by : []))),
  ];
  // `other` means that the key file lacks a record's wrapping key, and `refused` that decryption with that key failed.
  const missingKeyIds = idsOf("other");
  const refusedKeyIds = idsOf("refused");
  const ringKeyIds = ring.keys.map(({ id }) => id);
  const details = { store: store.url, needed: [...missingKeyIds, ...refusedKeyIds], held: ringKeyIds };
  if (missingKeyIds.length > 0) {
    const message = `${store.url} opens with key ${missingKeyIds.join(" or ")}; the key file has ${ringKeyIds.join(", ")}`;
    const hint = "Use the key file of this store; after a rotation, the newer one.";
    return new AppError("sealing-key-wrong", message, { hint, details });
  }
  const object = (failed.find(({ reading }) => reading.kind === "refused") ?? failed[0])?.object ?? SEALING;
  if (refusedKeyIds.length > 0) {
    const message = `${object} in ${store.url} does not fit key ${refusedKeyIds.join(" or ")}: the record or the key file is damaged`;
    return new AppError("sealing-key-wrong", message, {
      hint: `Try a backup of the key file. ${RECORD_LOST}`,
      details,
    });
  }
  const message = `${object} in ${store.url} is not a record of a wrapped key, and the store has no intact one`;
  return new AppError("checkpoint-forged", message, { hint: RECORD_LOST, details: { object, store: store.url } });
}

export function unsealedStore(store: ObjectStore): AppError {
  return mismatch(
    store,
    "holds checkpoints that are neither signed nor encrypted",
    "Use a new prefix for signed or encrypted checkpoints.",
  );
}

function mismatch(store: ObjectStore, what: string, hint: string): AppError {
  return new AppError("sealing-mismatch", `${store.url} ${what}`, { hint, details: { store: store.url } });
}

function recordName(number: number): string {
  return `${SEALING}${String(number).padStart(10, "0")}.json`;
}

/** Returns the number in a record's name, or 0 if there is no record. */
function numberOf(name = ""): number {
  return Number(RECORD_NAME.exec(name)?.[1] ?? 0);
}
