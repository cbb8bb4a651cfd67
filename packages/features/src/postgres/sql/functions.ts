/**
 * Implements the PostgreSQL functions and operators that SQLite lacks or handles differently. `addFunctions` registers
 * each one on the SQLite connection with the prefix `patina_`, and the compiler generates calls to them. They are
 * grouped by how their arguments are converted.
 */
import { createHash } from "node:crypto";
import type { SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { quoteName } from "@patina/database/threads";
import { LRUCache } from "lru-cache";
import { COLUMN_TYPES } from "../column-types.js";
import { refusal, unsupported } from "../refusals.js";
import { SETTINGS } from "../settings.js";
import { tokensOf } from "../syntax/tokens.js";
import { decimalResult, divisor, floatResult, integerResult } from "../values/arithmetic.js";
import { fieldOf, formatTime, truncateTime } from "../values/calendar.js";
import { lengthOfArray, memberOf, memberText, memberValue, scalarIn } from "../values/json.js";
import { outOfRange, roundDecimal, roundFloat } from "../values/numbers.js";
import { likePatternOf, regExpOf } from "../values/patterns.js";
import type { SqlType } from "../values/sql-types.js";
import { arrayOf, cast, fromText, type Value } from "../values/text-forms.js";
import { microsOf, SECOND, addInterval, timeText } from "../values/times.js";

const PATTERNS_MAX = 16;
const REPEATED_CHARS_MAX = 1 << 24;

/**
 * Functions by name. The compiler has checked the argument types. By default, any NULL argument gives a NULL result.
 */
type Functions<Argument> = Readonly<Record<string, (...values: Argument[]) => SqlValue | boolean>>;

/** Compiled regular expressions. A key is the pattern, preceded by `i` to ignore case or by a space to respect it. */
const patterns = new LRUCache<string, RegExp>({
  max: PATTERNS_MAX,
  memoMethod: (key) => regExpOf(key.slice(1), key[0] === "i"),
});
/** Times in this form are already normalised. */
const PLAIN_TIME = /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/;

/** Functions that receive every argument as text. */
const TEXT_FUNCTIONS: Functions<string> = {
  version: () => `PostgreSQL ${setting("server_version")} (Patina, on SQLite)`,
  setting,
  format_type: (oid) => COLUMN_TYPES.find((type) => type.oid === Number(oid))?.sqlName ?? null,
  size_pretty: sizeText,
  quote_ident: (name) => (/^[a-z_][a-z\d_]*$/.test(name) ? name : quoteName(name)),
  parse_ident: namesIn,
  array_to_string: (array, separator) => itemsOf(array).join(separator),
  // As a window function, SQLite's string_agg returns a NUL character instead of an empty string.
  joined: (text) => (text === "\0" ? "" : text),
  json_array_length: lengthOfArray,
  like_pattern: likePatternOf,
  matches: (text, pattern, operator) => patterns.memo(`${operator === "~*" ? "i" : " "}${pattern}`).test(text),
  lower,
  upper,
  initcap: (text) =>
    text.replace(
      /([\p{Alphabetic}\p{Nd}])([\p{Alphabetic}\p{Nd}]*)/gu,
      (_, first: string, rest: string) => upper(first) + lower(rest),
    ),
  ascii: (text) => BigInt(text.codePointAt(0) ?? 0),
  chr: (code) => characterOf(Number(code)),
  uuid: uuidOf,
  replace: (text, from, to) => split(text, from).join(to),
  reverse: (text) => Array.from(text).toReversed().join(""),
  md5: (text) => createHash("md5").update(text).digest("hex"),
  substr,
  left: (text, count) => Array.from(text).slice(0, Number(count)).join(""),
  right: (text, count) => (count === "0" ? "" : Array.from(text).slice(-Number(count)).join("")),
  repeat: (text, count) => repeated(text, Number(count)),
  lpad: (text, length, fill) => padded(text, length, fill).join(""),
  rpad: (text, length, fill) => padded(text, length, fill).toReversed().join(""),
  split_part: (text, separator, place) => {
    if (place === "0") throw refusal("22023", "field position must not be zero", "Count the parts from 1.");
    return split(text, separator).at(place.startsWith("-") ? Number(place) : Number(place) - 1) ?? "";
  },
  time: (text, type) => (type !== "date" && PLAIN_TIME.test(text) ? text : fromText(text, type as SqlType)),
  shift: (time, months, micros) => addInterval(time, Number(months), BigInt(micros)),
  elapsed: (to, from) => microsOf(to) - microsOf(from),
  date_trunc: (field, time) => truncateTime(field.toLowerCase(), time),
  to_char: (time, format) => (format === "" ? null : formatTime(time, format)),
  in_utc: (zone, time) => {
    if (/^(etc\/)?(utc|gmt)$/i.test(zone)) return time;
    throw unsupported(`the time zone ${zone}`, "Use UTC, and convert times in the client.");
  },
};

// oxfmt-ignore
const NUMBER_FUNCTIONS: Functions<number> = {
  sqrt: Math.sqrt, ln: Math.log, log: Math.log10, log10: Math.log10, log2: Math.log2, power, pow: power,
  exp: (exponent) => notZero(Math.exp(exponent)),
  sin: Math.sin, cos: Math.cos, tan: Math.tan, asin: Math.asin, acos: Math.acos, atan: Math.atan, atan2: Math.atan2,
  degrees: (angle) => angle / (Math.PI / 180), radians: (angle) => angle * (Math.PI / 180), round_float: roundFloat,
  to_timestamp: (time) => timeText(BigInt(Math.floor(time)) * SECOND + BigInt(Math.round((time - Math.floor(time)) * 1e6))),
};

/** Functions that receive their arguments unconverted. A `scale` is a number of decimal places, or -1 if unknown. */
const VALUE_FUNCTIONS: Functions<Value> = {
  cast: (value, type, to, scale) =>
    cast(value, { type: type as SqlType, scale: scale === -1n ? undefined : Number(scale) }, to as SqlType),
  round: (value, digits) => rounded(value, digits, Math.round),
  trunc: (value, digits) => rounded(value, digits, Math.trunc),
  integer: (operator, left, right) => integerResult(String(operator), left, right),
  float: (operator, left, right) => floatResult(String(operator), left, right),
  decimal: (operator, left, right, scale) =>
    decimalResult(String(operator), left, right, scale === -1n ? undefined : Number(scale)),
  numeric: (value, size, scale) => {
    const result = rounded(value, scale, Math.round);
    if (Math.abs(Number(result)) < 10 ** (Number(size) - Number(scale))) return result;
    throw refusal("22003", "numeric field overflow", "Give the type more digits.");
  },
  divisor,
  bits: (count) => {
    if (Number(count) >= 0 && Number(count) < 64) return count;
    throw unsupported(`a shift by ${String(count)} bits`, "Shift by 0 to 63.");
  },
  rows: (count, clause) => {
    if (Number(count) >= 0) return count;
    throw refusal(clause === "LIMIT" ? "2201W" : "2201X", `${String(clause)} must not be negative`, "Leave it out.");
  },
  member: (json, key) => memberOf(String(json), keyOf(key)),
  member_text: (json, key) => memberText(String(json), keyOf(key)),
  member_value: (json, key) => memberValue(String(json), keyOf(key)),
  scalar: (text) => scalarIn(String(text)),
  truth_as_digit: (text) => (text === "true" || text === "false" ? scalarIn(text) : text),
  number: (value) => (typeof value === "string" ? fromText(value || "0", "numeric") : value),
  subbytes: (value, start, length = Infinity) => bytesOf(value).subarray(...rangeOf(Number(start), Number(length))),
  field: (field, value) => {
    if (typeof value === "string") return fieldOf(String(field).toLowerCase(), value);
    if (String(field).toLowerCase() === "epoch") return Number(value) / 1e6;
    throw unsupported(`the field "${String(field)}" of an interval`, "Divide its epoch, which is in seconds.");
  },
  encode: (value, format) => {
    const bytes = bytesOf(value);
    if (format === "hex") return bytes.toString("hex");
    if (format === "base64") return bytes.toString("base64").replace(/.{76}/g, "$&\n");
    throw unsupported(`the encoding "${String(format)}"`, "Use hex or base64.");
  },
};

/** Functions that are called even if an argument is NULL. */
const NULL_AWARE_FUNCTIONS: Functions<SqlValue> = {
  greatest: (...values) => inOrder(values).at(-1) ?? null,
  least: (...values) => inOrder(values)[0] ?? null,
  concat_ws: (separator, ...values) =>
    separator === null ? null : values.filter((it) => it !== null).join(String(separator)),
  string_to_array: (text, separator) => {
    if (text === null) return null;
    if (text === "") return arrayOf([]);
    return arrayOf(separator === null ? Array.from(String(text)) : split(String(text), String(separator)));
  },
  // Returns the value of a scalar subquery that produced `count` rows.
  single: (count, value) => {
    if (Number(count) <= 1) return value;
    throw refusal("21000", "more than one row returned by a subquery used as an expression", "Add LIMIT 1.");
  },
};

export function addFunctions(db: Database): void {
  const add = <Argument>(functions: Functions<Argument>, convertArgument: (value: SqlValue) => Argument): void => {
    for (const [name, compute] of Object.entries(functions)) {
      db.function(
        `patina_${name}`,
        { deterministic: true, varargs: true, safeIntegers: true },
        (...values: SqlValue[]) => {
          const result =
            functions !== NULL_AWARE_FUNCTIONS && values.includes(null)
              ? null
              : compute(...values.map(convertArgument));
          if (functions === NUMBER_FUNCTIONS && typeof result === "number" && !Number.isFinite(result)) {
            throw refusal("22003", `${name} has no result for ${values.join(" and ")}`, "Leave such values out.");
          }
          return typeof result === "boolean" ? BigInt(result) : result;
        },
      );
    }
  };
  add(TEXT_FUNCTIONS, String);
  add(NUMBER_FUNCTIONS, finite);
  add(VALUE_FUNCTIONS, (value) => value ?? "");
  add(NULL_AWARE_FUNCTIONS, (value) => value);
  db.table("generate_series", {
    columns: ["value"],
    parameters: ["start", "stop", "step"],
    safeIntegers: true,
    *rows(start: unknown, stop: unknown, step: unknown = 1n) {
      if (start === null || stop === null || step === null) return;
      if (typeof start !== "bigint" || typeof stop !== "bigint" || typeof step !== "bigint" || step === 0n) {
        throw new Error("generate_series takes integers, and a step that is not 0");
      }
      for (let value = start; step > 0n ? value <= stop : value >= stop; value += step) yield [value];
    },
  });
}

function setting(name: string): string {
  const value = SETTINGS.get(name.toLowerCase());
  if (value === undefined) throw new Error(`unrecognized configuration parameter "${name}"`);
  return value;
}

function finite(value: SqlValue): number {
  if (Number.isFinite(Number(value))) return Number(value);
  throw unsupported(`${String(value)} as the argument of this function`, "Leave such values out.");
}

/** Reports an underflow, for a function whose true result is never 0. */
function notZero(result: number): number {
  if (result === 0) throw outOfRange();
  return result;
}

function power(base: number, exponent: number): number {
  return base === 0 ? base ** exponent : notZero(base ** exponent);
}

function keyOf(key: Value): string | number {
  return typeof key === "bigint" ? Number(key) : String(key);
}

function bytesOf(value: Value): Buffer {
  return Buffer.from(value instanceof Uint8Array ? value : String(value));
}

function characterOf(code: number): string {
  if (code > 0 && code <= 0x10_ffff && (code < 0xd8_00 || code > 0xdf_ff)) return String.fromCodePoint(code);
  throw refusal(code < 0 ? "22023" : "54000", `there is no character ${code}`, "Give a code point other than 0.");
}

function uuidOf(text: string): string {
  const digits = text.replace(/^\{(.*)\}$/, "$1").toLowerCase();
  if (!/^[\da-f]{4}(-?[\da-f]{4}){7}$/.test(digits))
    throw refusal(
      "22P02",
      `invalid input syntax for type uuid: "${text}"`,
      "Correct the value, or leave out the cast.",
    );
  return digits.replaceAll("-", "").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** Implements `parse_ident`, which splits a name such as `public."Machines"` into an array of its parts. */
function namesIn(text: string): string {
  const tokens = [...tokensOf(text)];
  // Names and dots must alternate, with a name at both ends.
  const fits = tokens.every(({ kind, value }, i) =>
    i % 2 === 0 ? (kind === "word" || kind === "quoted") && value !== "" : kind === "symbol" && value === ".",
  );
  if (fits && tokens.length % 2 === 1) return arrayOf(tokens.filter((_, i) => i % 2 === 0).map(({ value }) => value));
  throw refusal("22023", `string is not a valid identifier: "${text}"`, "Put the name in double quotes.");
}

function sizeText(bytes: string): string {
  for (const [step, unit] of ["bytes", "kB", "MB", "GB", "TB"].entries()) {
    const size = roundDecimal(Number(bytes) / 1024 ** step, 0);
    if (Math.abs(size) < 10_240) return `${size} ${unit}`;
  }
  return `${roundDecimal(Number(bytes) / 1024 ** 5, 0)} PB`;
}

/** Returns the non-null items of a JSON array. Integers stay text, because they may be too large for a `number`. */
function itemsOf(array: string): string[] {
  return (array.match(/"(?:[^"\\]|\\.)*"|-?\d+/g) ?? []).map((item) =>
    item.startsWith('"') ? (JSON.parse(item) as string) : item,
  );
}

function split(text: string, separator: string): string[] {
  return separator === "" ? [text] : text.split(separator);
}

/**
 * PostgreSQL changes case letter by letter, and never turns one letter into two. For example, `upper` leaves ß as it
 * is.
 */
function lower(text: string): string {
  return text.replace(/[A-Z]+|[^\0-~]/gu, (part) => (part === "İ" ? "i" : part.toLowerCase()));
}

function upper(text: string): string {
  return text.replace(/[a-z]+|[^\0-~]/gu, (part) =>
    part.toUpperCase().length === part.length ? part.toUpperCase() : part,
  );
}

/** Converts SQL's start position, which counts from 1, and a length into the bounds for `slice`. */
function rangeOf(start: number, length: number): [from: number, to: number] {
  if (length < 0) throw refusal("22011", "negative substring length not allowed", "Use left or right.");
  return [Math.max(start - 1, 0), Math.max(start - 1 + length, 0)];
}

function substr(text: string, start: string, length = "Infinity"): string {
  return Array.from(text)
    .slice(...rangeOf(Number(start), Number(length)))
    .join("");
}

function repeated(text: string, count: number): string {
  if (text.length * count <= REPEATED_CHARS_MAX) return text.repeat(Math.max(count, 0));
  throw refusal("54000", `a repeated text has at most ${REPEATED_CHARS_MAX} characters`, "Ask for a shorter one.");
}

function padded(text: string, length: string, fill: string): [padding: string, kept: string] {
  const missing = Number(length) - Array.from(text).length;
  return [
    substr(repeated(fill, missing), "1", String(Math.max(missing, 0))),
    substr(text, "1", String(Math.max(Number(length), 0))),
  ];
}

function rounded(value: Value, digits: Value, round: (it: number) => number): Value {
  return typeof value === "bigint" && Number(digits) >= 0 ? value : roundDecimal(Number(value), Number(digits), round);
}

/** Sorts the non-null values: numbers by their value, and everything else by its bytes. */
function inOrder(values: readonly SqlValue[]): Value[] {
  const isNumeric = (value: Value): boolean => typeof value === "number" || typeof value === "bigint";
  return values
    .filter((value) => value !== null)
    .toSorted((a, b) =>
      isNumeric(a) && isNumeric(b) ? Number(a > b) - Number(a < b) : Buffer.compare(bytesOf(a), bytesOf(b)),
    );
}
