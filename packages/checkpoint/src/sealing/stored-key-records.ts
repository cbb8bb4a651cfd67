/**
 * Lists, reads and appends the key records of a signed or encrypted ("sealed") object store. The records are named
 * `sealing/0000000001.json`, `sealing/0000000002.json` and so on. Each holds the same store key, encrypted with one of
 * the keys in the operator's key file (the ring). New records get new numbers, so nothing has to be overwritten.
 */
import type { ObjectStore, StoredObject } from "../object-store.ts";
import { unwrapKey, type UnwrapResult } from "./key-record.ts";
import type { KeyRing } from "./key-ring.ts";

export const SEALING = "sealing/";

const RECORD_NAME = /^sealing\/(\d{10})\.json$/;

/** How many intact records a store should have for the ring's current key. */
export const KEY_COPIES = 2;

/** The most records to read. Renewals produce about this many in five years. */
const READ_MAX = 1000;

/** The highest record number of a store without records. The first record has the number 1. */
export const NO_RECORD = 0;

export interface ReadRecord {
  /** The record's name in the store. */
  readonly object: string;
  readonly modifiedAtMs: number;
  readonly bytes: Uint8Array;
  /** The result of trying to decrypt the record with the ring. */
  readonly reading: UnwrapResult;
}

export async function isSealed(store: ObjectStore): Promise<boolean> {
  return (await listRecords(store)).length > 0;
}

/** Lists the key records, newest first. */
export async function listRecords(store: ObjectStore): Promise<StoredObject[]> {
  return (await store.list(SEALING)).filter(({ key }) => RECORD_NAME.test(key)).reverse();
}

export async function* readRecords(
  store: ObjectStore,
  listed: readonly StoredObject[],
  ring: KeyRing,
  most = READ_MAX,
): AsyncGenerator<ReadRecord> {
  for (const { key: object, modifiedAtMs } of listed.slice(0, most)) {
    const bytes = await store.get(object);
    // A listed record can be missing if a rotation has just deleted it.
    if (bytes !== undefined) yield { object, modifiedAtMs, bytes, reading: unwrapKey(bytes, ring) };
  }
}

/** Writes up to `count` records. If a number is taken, another process is doing the same work, so this one stops. */
export async function addRecords(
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

/** Writing the first record may create the store's key. If two processes write it at once, only one may succeed. */
export function isFirstKeyRecord(object: string): boolean {
  return object === recordName(1);
}

export function recordName(number: number): string {
  return `${SEALING}${String(number).padStart(10, "0")}.json`;
}

export function recordNumber(name: string | undefined): number {
  if (name === undefined) return NO_RECORD;
  return Number(RECORD_NAME.exec(name)?.[1] ?? NO_RECORD);
}
