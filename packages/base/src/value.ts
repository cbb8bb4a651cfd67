/**
 * Represents a SQLite value in JavaScript, and converts it to the binary replication format and to JSON. Integers are
 * `bigint` and reals are `number`, so that 1 and 1.0 stay distinct and 64-bit integers stay exact. This matters because
 * equal tables must have identical bytes on every node.
 */
import type { ByteWriter } from "./byte-writer.ts";
import { type ByteReader, MalformedError } from "./bytes.ts";

export type SqlValue = null | bigint | number | string | Uint8Array;

// The type tags of the binary encoding.
const NULL = 0;
const INTEGER_SMALL = 1; // A zigzag varint within ±2^31, which covers nearly all integers.
const INTEGER = 2;
const REAL = 3;
const TEXT = 4;
const BLOB = 5;

const SMALL_MAX = 0x7fff_ffffn;

export function writeValue(writer: ByteWriter, value: SqlValue): void {
  if (value === null) writer.u8(NULL);
  else if (typeof value === "string") writer.u8(TEXT).text(value);
  else if (typeof value === "number") writer.u8(REAL).f64(value);
  else if (typeof value === "bigint") {
    if (value >= -SMALL_MAX && value <= SMALL_MAX) {
      const small = Number(value);
      writer.u8(INTEGER_SMALL).varint(small < 0 ? -small * 2 - 1 : small * 2);
    } else writer.u8(INTEGER).i64(value);
  } else writer.u8(BLOB).bytes(value);
}

/** `lengthMax` is the limit for text and blobs. */
export function readValue(reader: ByteReader, lengthMax: number): SqlValue {
  const kind = reader.u8();
  switch (kind) {
    case NULL:
      return null;
    case INTEGER_SMALL: {
      const zigzag = reader.varint();
      return BigInt(zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2);
    }
    case INTEGER:
      return reader.i64();
    case REAL:
      return reader.f64();
    case TEXT:
      return reader.text(lengthMax);
    case BLOB:
      return reader.bytes(lengthMax).slice();
    default:
      throw new MalformedError(`value kind ${kind}`);
  }
}

/** A number too large for a double, which SQLite and other parsers read as infinity. */
const INFINITY = "9e999";

/**
 * Converts a value for JSON. Integers beyond 2^53 become strings, because a number would be rounded. Blobs become
 * arrays of numbers. JSON has no infinity, so infinity becomes a string that a numeric column converts back.
 */
export function valueToJson(value: SqlValue): string | number | null | number[] {
  if (typeof value === "bigint") {
    const number = Number(value);
    return Number.isSafeInteger(number) ? number : value.toString();
  }
  if (value === Infinity) return INFINITY;
  if (value === -Infinity) return `-${INFINITY}`;
  return value instanceof Uint8Array ? [...value] : value;
}

/** The approximate size of a value in memory, in bytes. */
export function sizeOfValue(value: SqlValue): number {
  return typeof value === "string" || value instanceof Uint8Array ? value.length : 8;
}
