/**
 * Implements the PostgreSQL string functions that SQLite lacks or handles differently. PostgreSQL counts characters
 * rather than UTF-16 units, so strings are split with `Array.from` before they are measured or cut.
 *
 * `functions.ts` registers each entry with SQLite as `patina_NAME`, and compiled PostgreSQL queries call it.
 * Every argument arrives as text, even a number. If any is NULL, the result is NULL without a call.
 */
import { createHash } from "node:crypto";
import type { SqlValue } from "@patina/base";
import { LRUCache } from "lru-cache";
import { sqlStateError } from "../refusals.ts";
import { lengthOfArray } from "../values/json.ts";
import { likePatternOf, regExpOf } from "../values/patterns.ts";

const PATTERNS_MAX = 16;
const REPEATED_CHARS_MAX = 1 << 24;

/** Compiled regular expressions. A key is the pattern, preceded by `i` to ignore case or by a space to respect it. */
const patterns = new LRUCache<string, RegExp>({
  max: PATTERNS_MAX,
  memoMethod: (key) => regExpOf(key.slice(1), key[0] === "i"),
});

export const TEXT_FUNCTIONS: Readonly<Record<string, (...args: string[]) => SqlValue | boolean>> = {
  array_to_string: (array, separator) => itemsOf(array).join(separator),
  // As a window function, SQLite's string_agg returns a NUL character instead of an empty string.
  joined: (text) => (text === "\0" ? "" : text),
  json_array_length: lengthOfArray,
  like_pattern: likePatternOf,
  matches: (text, pattern, operator) => patterns.memo(`${operator === "~*" ? "i" : " "}${pattern}`).test(text),
  lower,
  upper,
  // Capitalises each run of letters and digits.
  initcap: (text) =>
    text.replace(
      /([\p{Alphabetic}\p{Nd}])([\p{Alphabetic}\p{Nd}]*)/gu,
      (_, first: string, rest: string) => upper(first) + lower(rest),
    ),
  ascii: (text) => BigInt(text.codePointAt(0) ?? 0),
  chr: (code) => characterOf(Number(code)),
  uuid: normaliseUuid,
  replace: (text, from, to) => split(text, from).join(to),
  reverse: (text) => Array.from(text).toReversed().join(""),
  md5: (text) => createHash("md5").update(text).digest("hex"),
  substr,
  left: (text, count) => Array.from(text).slice(0, Number(count)).join(""),
  right: (text, count) => (count === "0" ? "" : Array.from(text).slice(-Number(count)).join("")),
  repeat: (text, count) => repeated(text, Number(count)),
  lpad: (text, length, fill) => padded(text, length, fill).join(""),
  rpad: (text, length, fill) => padded(text, length, fill).toReversed().join(""),
  // A positive place counts from 1, and a negative one from the end.
  split_part: (text, separator, place) => {
    if (place === "0") throw sqlStateError("22023", "field position must not be zero", "Count the parts from 1.");
    return split(text, separator).at(place.startsWith("-") ? Number(place) : Number(place) - 1) ?? "";
  },
};

function characterOf(code: number): string {
  const isInRange = code > 0 && code <= 0x10_ffff;
  const isSurrogate = code >= 0xd8_00 && code <= 0xdf_ff;
  if (isInRange && !isSurrogate) return String.fromCodePoint(code);
  throw sqlStateError(code < 0 ? "22023" : "54000", `there is no character ${code}`, "Give a code point other than 0.");
}

function normaliseUuid(text: string): string {
  const digits = text.replace(/^\{(.*)\}$/, "$1").toLowerCase();
  if (!/^[\da-f]{4}(-?[\da-f]{4}){7}$/.test(digits))
    throw sqlStateError(
      "22P02",
      `invalid input syntax for type uuid: "${text}"`,
      "Correct the value, or leave out the cast.",
    );
  return digits.replaceAll("-", "").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** Returns the non-null items of a JSON array. Integers stay text, because they may be too large for a `number`. */
function itemsOf(array: string): string[] {
  return (array.match(/"(?:[^"\\]|\\.)*"|-?\d+/g) ?? []).map((item) =>
    item.startsWith('"') ? (JSON.parse(item) as string) : item,
  );
}

export function split(text: string, separator: string): string[] {
  return separator === "" ? [text] : text.split(separator);
}

/**
 * PostgreSQL changes case letter by letter, and never turns one letter into two. For example, `upper` leaves ß as it
 * is. Both functions therefore convert either a run of ASCII letters or a single non-ASCII character at a time.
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
export function sliceBounds(start: number, length: number): [from: number, to: number] {
  if (length < 0) throw sqlStateError("22011", "negative substring length not allowed", "Use left or right.");
  return [Math.max(start - 1, 0), Math.max(start - 1 + length, 0)];
}

function substr(text: string, start: string, length = "Infinity"): string {
  return Array.from(text)
    .slice(...sliceBounds(Number(start), Number(length)))
    .join("");
}

function repeated(text: string, count: number): string {
  if (text.length * count <= REPEATED_CHARS_MAX) return text.repeat(Math.max(count, 0));
  throw sqlStateError(
    "54000",
    `a repeated text has at most ${REPEATED_CHARS_MAX} characters`,
    "Ask for a shorter one.",
  );
}

/** For `lpad` and `rpad`. Padding `7` to length 3 with `0` gives `00` and `7`. A longer text is truncated. */
function padded(text: string, length: string, fill: string): [padding: string, kept: string] {
  const missing = Number(length) - Array.from(text).length;
  return [
    substr(repeated(fill, missing), "1", String(Math.max(missing, 0))),
    substr(text, "1", String(Math.max(Number(length), 0))),
  ];
}
