/**
 * Encodes a row's primary key as bytes, and computes the row's hash, by which replicas compare their data. A key is
 * encoded as its values in order. The hash covers the key, the row's `state` (the encoded values of its other columns)
 * and its `stamp` (when and by whom it was last written).
 */
import { ByteReader, ByteWriter, readValue, type SqlValue, type Stamp, writeValue } from "@patina/base";
import xxhash from "xxhash-wasm";
import { copied, scratch } from "./scratch-writer.ts";

const xxh = await xxhash();
const hashInput = new ByteWriter(4096);

export function encodeKey(key: readonly SqlValue[]): Uint8Array {
  scratch.reset();
  for (const value of key) writeValue(scratch, value);
  return copied(scratch.view());
}

export function decodeKey(bytes: Uint8Array, bytesMax: number): SqlValue[] {
  const reader = new ByteReader(bytes);
  const key: SqlValue[] = [];
  while (!reader.isAtEnd) key.push(readValue(reader, bytesMax));
  return key;
}

/** Returns a string that identifies a row, for use as the key of a `Map` or `Set`. */
export function rowId(table: string, key: Uint8Array): string {
  const bytes = Buffer.isBuffer(key) ? key : Buffer.from(key.buffer, key.byteOffset, key.length);
  return `${table}\0${bytes.toString("latin1")}`;
}

/**
 * XXH64 of a row and its stamp, as SQLite's signed integer. Equal hashes mean the same state of the same row. The hash
 * detects accidents, not attacks: an attacker who could forge it could also write the row.
 */
export function rowHash(table: string, key: Uint8Array, stamp: Stamp, state: Uint8Array): bigint {
  hashInput.reset().text(table).bytes(key).varint(stamp.epoch).u64(stamp.hlc).hex(stamp.origin).varint(stamp.version);
  return BigInt.asIntN(64, hashOf(hashInput.raw(state).view()));
}

/** XXH64, unsigned. SHA-256 is several times slower, and the digest only has to detect accidents. */
export function hashOf(bytes: Uint8Array): bigint {
  return xxh.h64Raw(bytes);
}
