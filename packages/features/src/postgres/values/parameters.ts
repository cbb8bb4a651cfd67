/**
 * Decodes the parameter values that a PostgreSQL client binds to a statement, and converts them to values for SQLite. A
 * client may send each parameter as text or in PostgreSQL's binary format. The `oid` is PostgreSQL's id of the
 * parameter's type, or 0 if the type is unspecified.
 */
import { isUtf8 } from "node:buffer";
import type { SqlValue } from "@patina/base";
import { sqlStateError } from "../refusals.ts";
import { arrayItemTypeOf, type SqlType, typeWithOid } from "./sql-types.ts";
import { arrayOf, fromText, type Value, checkedIntervalMicros } from "./text-forms.ts";
import { DAY, timeText, YEAR_2000 } from "./times.ts";

const [UUID, JSONB] = [2950, 3802];

export function parameterOf(given: Uint8Array | null, oid: number, isBinary: boolean): SqlValue {
  if (given === null) return null;
  const bytes = Buffer.from(given);
  const type = typeWithOid(oid);
  // Binary data of unspecified type is passed on as a blob.
  if (type === undefined && isBinary && oid === 0) return bytes;

  // First, decode the bytes. `value` is undefined for invalid bytes, and for binary data of an unsupported type.
  const value = isBinary ? type && fromBinary(bytes, oid, type) : textOf(bytes);
  if (value === undefined)
    throw sqlStateError("22P03", `a parameter cannot be read as type ${oid}`, "Send it as text in UTF-8.");

  // Second, parse text such as "42" into a value of its type. A binary value needs no parsing.
  if (isBinary || typeof value !== "string") return value;
  return oid === 0 ? numberIfNumeric(value) : fromText(value, type ?? "text");
}

function textOf(bytes: Buffer): string | undefined {
  return isUtf8(bytes) ? bytes.toString() : undefined;
}

/**
 * Converts an untyped parameter to a number if its text is a number. Suppose that a query compares the parameter with
 * an untyped column. If the parameter stayed the text '5', SQLite would consider it greater than every number.
 */
function numberIfNumeric(text: string): Value {
  if (/^(0|-?[1-9]\d{0,17})$/.test(text)) return BigInt(text);
  return /^-?\d+\.\d+$/.test(text) && String(Number(text)) === text ? Number(text) : text;
}

/** Decodes a value in the binary format. Returns undefined if the bytes are not a valid value of this type. */
function fromBinary(bytes: Buffer, oid: number, type: SqlType): Value | undefined {
  const { length } = bytes;
  if (arrayItemTypeOf(type) !== undefined) return binaryArray(bytes);
  if (type === "bytea") return bytes;
  if (oid === UUID) return bytes.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  // Binary `jsonb` is a version byte followed by JSON text.
  if (type === "text" || type === "json") return textOf(bytes.subarray(oid === JSONB ? 1 : 0));
  if (type === "numeric") return binaryNumeric(bytes);
  if (type === "interval" && length === 16) {
    // An interval consists of microseconds (eight bytes), days (four) and months (four).
    return checkedIntervalMicros(bytes.readInt32BE(12), bytes.readBigInt64BE() + BigInt(bytes.readInt32BE(8)) * DAY);
  }

  // Each remaining type is one fixed-width number. Dates count days, and timestamps microseconds, from the year 2000.
  if (![1, 2, 4, 8].includes(length)) return undefined;
  const integer = length === 8 ? bytes.readBigInt64BE() : BigInt(bytes.readIntBE(0, length));
  if (type === "int8") return integer;
  if (type === "bool") return BigInt(integer !== 0n);
  if (type === "float8" && length >= 4) {
    // Round a four-byte float to seven digits. Otherwise 0.1 would become 0.10000000149, and would not equal the 0.1 in
    // a REAL column, which is a double.
    return fromText(length === 8 ? String(bytes.readDoubleBE()) : bytes.readFloatBE().toPrecision(7), type);
  }
  if (type === "date" && length === 4) return timeText(YEAR_2000 + integer * DAY).slice(0, 10);
  return type.startsWith("timestamp") && length === 8 ? timeText(YEAR_2000 + integer) : undefined;
}

/**
 * Decodes a binary numeric. Four two-byte fields come first: the digit count, the weight, the sign and the scale. The
 * digits follow in base 10,000, and the weight is the first digit's exponent. For example, 12345.6 has the digits 1,
 * 2345 and 6000 with the weight 1, and is read as `123456000e-4`.
 */
function binaryNumeric(bytes: Buffer): Value | undefined {
  if (bytes.length < 8 || bytes.length !== 8 + 2 * bytes.readUInt16BE()) return undefined;
  const count = bytes.readUInt16BE();
  const weight = bytes.readInt16BE(2);
  const sign = bytes.readUInt16BE(4);
  // 0 is positive and 0x4000 is negative. The other signs stand for NaN and the infinities.
  if (sign !== 0 && sign !== 0x4000) return undefined;
  const digits = Array.from({ length: count }, (_, i) => String(bytes.readUInt16BE(8 + 2 * i)).padStart(4, "0"));
  const exponent = 4 * (weight + 1 - count);
  const text = `${sign === 0 ? "" : "-"}${digits.join("").replace(/^0+/, "") || "0"}`;
  return fromText(exponent < 0 ? `${text}e${exponent}` : text + "0".repeat(exponent), "numeric");
}

/**
 * Decodes a binary array with at most one dimension. Its fields are at these byte offsets:
 *
 *    0   the number of dimensions, and a flag
 *    8   the items' type
 *   12   the dimension's length and lower bound (an empty array ends before these)
 *   20   the items, each preceded by its length
 */
function binaryArray(bytes: Buffer): Value | undefined {
  if (bytes.length < 12 || bytes.readUInt32BE() > 1) return undefined;
  const oid = bytes.readUInt32BE(8);
  // Reject an item type that is an array or is unknown. The fallback "any[]" makes one test cover both cases.
  if (arrayItemTypeOf(typeWithOid(oid) ?? "any[]") !== undefined) return undefined;
  const items: SqlValue[] = [];
  for (let at = 20; at < bytes.length;) {
    // A negative length means NULL. If the length itself is cut off, Infinity makes the bounds check fail.
    const length = at + 4 <= bytes.length ? bytes.readInt32BE(at) : Infinity;
    const end = at + 4 + Math.max(length, 0);
    if (end > bytes.length) return undefined;
    items.push(parameterOf(length < 0 ? null : bytes.subarray(at + 4, end), oid, true));
    at = end;
  }
  return arrayOf(items);
}
