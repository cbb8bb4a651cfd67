/**
 * SQLite treats equal numbers as one key, but their encodings differ. The integer 1 and the real 1.0 are thus two
 * _spellings_ of a key, and so are 0, 0.0 and -0.0. Hashes, the digest, the log and all side tables use a key's bytes.
 *
 * A replica therefore stores each key under only one spelling, which is part of the row's state. A local write keeps
 * the stored spelling, and a replicated row that wins brings its own.
 */
import { compareStamps, type SqlValue, type Stamp } from "@patina/base";
import type { Affinity } from "../tables/affinity.ts";
import type { Table } from "../tables/layout.ts";
import { decodeKey, encodeKey, rowId } from "./row-codec.ts";

/** One spelling of a key, as values and as their encoded form. */
export interface SpelledKey {
  readonly key: readonly SqlValue[];
  readonly keyBytes: Uint8Array;
}

/** What decides which spellings a table can store. Undefined stands for an unknown table, which may store any. */
export type KeyShape = Pick<Table, "keyAffinities" | "isRowidKey"> | undefined;

/** The only whole real in SQLite's range of integers that a column of integer or numeric affinity leaves a real. */
export const INTEGER_MIN = -(2n ** 63n);
const INTEGER_MIN_AS_REAL = Number(INTEGER_MIN);

/** The byte with which every encoded real begins. */
const [REAL_TAG = 0] = encodeKey([0]);

export function spelled(key: readonly SqlValue[]): SpelledKey {
  return { key, keyBytes: encodeKey(key) };
}

export function isSameSpelling(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0;
}

/** Whether the table could store this key under another spelling. Every write asks this, so it must stay cheap. */
export function hasOtherSpellings(key: readonly SqlValue[], table: KeyShape): boolean {
  // A row id is always stored as an integer, but the real -2^63 finds its row without being converted first.
  if (table?.isRowidKey === true) return key[0] === INTEGER_MIN_AS_REAL;
  for (let i = 0; i < key.length; i++) if (isAmbiguous(key[i] ?? null, table?.keyAffinities[i])) return true;
  return false;
}

/** Whether `hasOtherSpellings` holds for any key of the table. */
export function allowsSpellings({ keyAffinities, isRowidKey }: NonNullable<KeyShape>): boolean {
  return !isRowidKey && keyAffinities.some((affinity) => isAmbiguous(INTEGER_MIN, affinity));
}

/** All values that equal `value`, and that a key column would store as they are. */
export function spellingsOf(value: SqlValue, affinity: Affinity | undefined): SqlValue[] {
  if (!isAmbiguous(value, affinity)) return [value];
  const integer = BigInt(value);
  return integer === 0n ? [0n, 0, -0] : [integer, Number(integer)];
}

function isAmbiguous(value: SqlValue, affinity: Affinity = "blob"): value is bigint | number {
  if (affinity === "text" || affinity === "real") return false;
  if (affinity !== "blob") return value === INTEGER_MIN || value === INTEGER_MIN_AS_REAL;
  return typeof value === "bigint" ? BigInt(Number(value)) === value : equalsAnInteger(value);
}

function equalsAnInteger(value: SqlValue): value is number {
  if (typeof value !== "number" || !Number.isInteger(value)) return false;
  return value >= INTEGER_MIN_AS_REAL && value < -INTEGER_MIN_AS_REAL;
}

/** Returns the same bytes for all spellings of a key, for use in sets and maps. They need not be the stored ones. */
export function keyIdentity(keyBytes: Uint8Array): Uint8Array {
  if (!keyBytes.includes(REAL_TAG)) return keyBytes;
  return encodeKey(decodeKey(keyBytes, keyBytes.length).map((it) => (equalsAnInteger(it) ? BigInt(it) : it)));
}

/** Like `rowId`, but the same for all spellings of the key. */
export function keyId(table: Table, { key, keyBytes }: SpelledKey): string {
  return rowId(table.name, hasOtherSpellings(key, table) ? keyIdentity(keyBytes) : keyBytes);
}

/** One state of a row. `hash` is undefined for a deletion. */
export interface SpelledState {
  readonly stamp: Stamp;
  readonly keyBytes: Uint8Array;
  readonly hash: bigint | undefined;
}

/**
 * Orders two states of a key, and is positive if `a` wins. Timestamps are not enough for that, because release 0.7.0
 * could send one write under two spellings, or store it in two rows whose keys a collation made equal.
 */
export function compareStates(a: SpelledState, b: SpelledState): number {
  return (
    compareStamps(a.stamp, b.stamp) ||
    Number(a.hash !== undefined) - Number(b.hash !== undefined) ||
    Buffer.compare(b.keyBytes, a.keyBytes) ||
    Number((a.hash ?? 0n) - (b.hash ?? 0n))
  );
}
