/**
 * Converts between PostgreSQL's text form of each type and the SQLite value that represents it. A boolean is held as
 * 0n or 1n, a time as UTC text, an interval as microseconds, and an array as JSON text, so `{1,2}` becomes `[1,2]`.
 * The PostgreSQL listener uses `fromText` for literals and parameters, `toText` for result cells, and `cast` for casts
 * while a query runs.
 */
import type { SqlValue } from "@patina/base";
import { sqlStateError, unsupported } from "../refusals.ts";
import { parsedJson } from "./json.ts";
import { decimalText, floatText, checkedNumeric, outOfRange, roundDecimal, roundFloat } from "./numbers.ts";
import { isNumber, isTime, arrayItemTypeOf, type Shape, type SqlType } from "./sql-types.ts";
import { elapsedText, intervalOf, looksLikeTime, microsOf, timeText } from "./times.ts";

export type Value = NonNullable<SqlValue>;

/** Matches one item of an array literal such as `{a,"b c"}`, quoted or bare, with the comma after it. */
const ARRAY_ITEM = /\s*(?:"((?:[^"\\]|\\.)*)"\s*|([^,{}"\\\s][^,{}"\\]*))(?:,|$)/gsy;

export function fromText(text: string, type: SqlType): Value {
  const item = arrayItemTypeOf(type);
  if (item !== undefined) return arrayOf(splitArrayText(text).map((it) => (it === null ? null : fromText(it, item))));
  if (isTime(type)) {
    const appliesUtcOffset = type === "timestamptz";
    const time = timeText(microsOf(text, appliesUtcOffset));
    return type === "date" ? time.slice(0, "YYYY-MM-DD".length) : time;
  }
  const value = parseScalar(text, type);
  if (value !== undefined) return value;
  throw sqlStateError(
    "22P02",
    `invalid input syntax for type ${type}: "${text}"`,
    "Correct the value, or cast the other side to text.",
  );
}

/** Returns undefined if the text is not valid for the type. */
function parseScalar(text: string, type: SqlType): Value | undefined {
  const word = text.trim().toLowerCase();
  switch (type) {
    case "bool":
      if (/^(t|tr|tru|true|y|ye|yes|on|1)$/.test(word)) return 1n;
      return /^(f|fa|fal|fals|false|n|no|off?|0)$/.test(word) ? 0n : undefined;
    case "int8":
    case "regclass":
      return /^[-+]?\d{1,40}$/.test(word) ? checkedInt64(BigInt(word)) : undefined;
    case "numeric":
    case "float8":
      return parseNumber(word, type);
    case "json":
      parsedJson(text); // Throws if the text is not valid JSON.
      return text;
    case "bytea":
      if (!text.includes("\\")) return Buffer.from(text);
      return /^\\x[\da-f]*$/.test(word) && word.length % 2 === 0 ? Buffer.from(word.slice(2), "hex") : undefined;
    case "interval": {
      const { months, micros } = intervalOf(text);
      return checkedIntervalMicros(months, micros);
    }
    default:
      return text;
  }
}

function parseNumber(word: string, type: "numeric" | "float8"): Value | undefined {
  if (word === "nan") throw unsupported("NaN", "Use NULL.");
  if (/^[-+]?inf(inity)?$/.test(word)) {
    const infinity = word.startsWith("-") ? -Infinity : Infinity;
    if (type === "numeric") checkedNumeric(infinity); // Throws, because only a float may be infinite.
    return infinity;
  }
  if (type === "numeric" && /^-?\d{1,18}$/.test(word)) return BigInt(word);
  if (!/^[-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?$/.test(word)) return undefined;
  const value = Number(word);
  // The written digits distinguish a true zero from a tiny number that has underflowed to 0.
  const isZero = !/^[^e]*[1-9]/.test(word);
  if (type === "numeric") return checkedNumeric(value, isZero);
  if (Number.isFinite(value) && (isZero || value !== 0)) return value;
  throw outOfRange();
}

/** Returns an interval's microseconds. Throws if it also has months, because a month has no fixed length. */
export function checkedIntervalMicros(months: number, micros: bigint): bigint {
  if (months === 0) return checkedInt64(micros);
  throw unsupported("an interval of months or years in this place", "Add it to a time as a literal, or count in days.");
}

export function checkedInt64(integer: bigint): bigint {
  if (BigInt.asIntN(64, integer) === integer) return integer;
  throw sqlStateError("22003", "bigint out of range", "Use double precision.");
}

function splitArrayText(text: string): (string | null)[] {
  const inner = /^\{(.*)\}$/s.exec(text.trim())?.[1]?.trim();
  const parts = [...(inner ?? "").matchAll(ARRAY_ITEM)];
  // The literal is valid only if it has braces, and the items cover all the text between them.
  const matchedLength = parts.reduce((length, [part]) => length + part.length, 0);
  if (inner === undefined || matchedLength !== inner.length) {
    throw sqlStateError(
      "22P02",
      `malformed array literal: "${text}"`,
      'Write an array of one dimension, as {a,"b c"}.',
    );
  }
  return parts.map(([, quoted, bare = ""]) => {
    if (quoted !== undefined) return quoted.replace(/\\(.)/gs, "$1");
    return bare.trim().toUpperCase() === "NULL" ? null : bare.trim();
  });
}

export function arrayOf(items: readonly SqlValue[]): string {
  const texts = items.map((item) => {
    if (item instanceof Uint8Array) throw unsupported("an array of bytea", "Use IN with one parameter for each value.");
    return typeof item === "string" ? JSON.stringify(item) : String(item);
  });
  return `[${texts.join()}]`;
}

/**
 * Returns undefined if the value does not have the given type, which can happen because a SQLite column can hold
 * anything.
 */
export function toText(value: Value, { type, scale }: Shape): string | undefined {
  const isNumeric = typeof value === "bigint" || typeof value === "number";
  switch (type) {
    case "bool":
      if (value === 1n) return "t";
      return value === 0n ? "f" : undefined;
    case "int8":
      return typeof value === "bigint" || Number.isSafeInteger(value) ? String(value) : undefined;
    case "numeric":
      return isNumeric ? decimalText(value, scale) : undefined;
    case "float8":
      return isNumeric ? floatText(Number(value)) : undefined;
    case "interval":
      return typeof value === "bigint" ? elapsedText(value) : undefined;
    case "bytea":
      return isNumeric ? undefined : `\\x${Buffer.from(value).toString("hex")}`;
    case "date":
    case "timestamp":
    case "timestamptz":
      if (typeof value !== "string" || !looksLikeTime(value)) return undefined;
      return `${String(fromText(value, type))}${type === "timestamptz" ? "+00" : ""}`;
    default:
      return plainText(value);
  }
}

function plainText(value: Value): string {
  return value instanceof Uint8Array ? `\\x${Buffer.from(value).toString("hex")}` : String(value);
}

/**
 * Casts a value whose declared type is `from.type`. SQLite lets even an INTEGER column hold text or a blob, so this
 * goes by what the value really is, and parses its text if necessary.
 */
export function cast(value: Value, from: Shape, to: SqlType): Value {
  if (to === "text") {
    if (from.type === "bool" && (value === 0n || value === 1n)) return String(value === 1n);
    return toText(value, from) ?? plainText(value);
  }
  if (typeof value === "string") {
    // Convert a timestamptz to UTC first, because parsing it as a date or a timestamp would ignore its offset.
    return fromText(from.type === "timestamptz" && isTime(to) ? timeText(microsOf(value)) : value, to);
  }
  if (value instanceof Uint8Array) return fromText(plainText(value), to);
  return castNumber(value, from, to);
}

function castNumber(value: number | bigint, from: Shape, to: SqlType): Value {
  if (to === "bool") return BigInt(Number(value) !== 0);
  if (!isNumber(to)) return fromText(String(value), to);
  if (to === "float8") return Number(value);
  if (typeof value === "bigint") return value;
  if (to === "numeric") return checkedNumeric(Number(value.toPrecision(15)));
  // What remains is a cast of a double to an integer. `fromText` rejects an infinity.
  if (!Number.isFinite(value)) return fromText(String(value), to);
  return checkedInt64(BigInt(from.type === "numeric" ? roundDecimal(value, 0) : roundFloat(value)));
}
