/**
 * Implements PostgreSQL's JSON operators `->` and `->>` for the PostgreSQL listener. A "member" is the value that they
 * extract from an object or an array. SQLite's own operators cannot be used, because they read a key as a path, take
 * the first of duplicate keys instead of the last, and accept JSON5.
 */
import type { SqlValue } from "@patina/base";
import { sqlStateError, unsupported } from "../refusals.ts";

const STRING = String.raw`"[^"\\]*(?:\\.[^"\\]*)*"`;
/** Both patterns match whole strings too, so that punctuation or white space inside a string is passed over. */
const STRUCTURE = new RegExp(String.raw`${STRING}|[[\]{},:]`, "g");
const BLANKS = new RegExp(String.raw`(${STRING})|\s+`, "g");

/** Matches one step of a path: `."quoted key"`, `.key`, `[2]`, or `[#-1]`, which counts from the end. */
const PATH_STEP = new RegExp(String.raw`\.(${STRING})|\.([^.[]+)|\[(\d+)\]|\[#(-\d+)\]`, "gy");

/** Whether a key is a JSON path in SQLite's syntax, such as `$.a[0]`. */
export function isPath(key: string): boolean {
  return /^\$[.[]/.test(key);
}

export function parsedJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw sqlStateError("22P02", "invalid input syntax for type json", "Correct the value, or pass it through json().");
  }
}

/**
 * Implements `->`, and returns the member as JSON text. A string key selects from an object, and a number from an
 * array.
 */
export function memberOf(json: string, key: string | number): string | null {
  const whole = parsedJson(json);
  // A key that looks like a SQLite path is followed as one, unless the object has exactly that key.
  if (typeof key === "string" && isPath(key) && !Object.hasOwn(whole ?? {}, key)) return followPath(json, key);
  if (typeof whole !== "object" || whole === null) {
    // For index 0 or -1 of a scalar, `jsonb` returns the scalar but `json` returns NULL. The listener has one type for
    // both, so it cannot tell which is right.
    if (key !== 0 && key !== -1) return null;
    throw unsupported("indexing a JSON value that is not an array", "Keep the rows where json_type(value) = 'array'.");
  }
  const doesKeyFit = Array.isArray(whole) ? typeof key === "number" : typeof key === "string";
  if (!doesKeyFit) return null;
  const place = typeof key === "number" && key < 0 ? key + (whole as unknown[]).length : key;
  if (!Object.hasOwn(whole, place)) return null;
  const value = (whole as Record<string | number, unknown>)[place];
  if (value === null || typeof value === "string" || typeof value === "boolean") return JSON.stringify(value);
  // Anything else is or may contain a number, so cut it out of the original text to keep its digits.
  const parts = splitTopLevel(json);
  const rawMember = typeof place === "number" ? parts[place] : valueOfLastKey(parts, place);
  return rawMember?.replace(BLANKS, "$1") ?? null;
}

/**
 * Splits an array into its items, or an object into alternating keys and values, as raw text. Parsing would alter
 * numbers. For example, `{"a":[1.50,2]}` has the parts `"a"` and `[1.50,2]`.
 */
function splitTopLevel(json: string): string[] {
  const parts: string[] = [];
  let depth = 0;
  let start = 0;
  for (const { 0: token, index } of json.matchAll(STRUCTURE)) {
    if (token.startsWith('"')) continue;
    if (token === "[" || token === "{") {
      if (depth++ === 0) start = index + 1;
      continue;
    }
    // At the top level, a comma, a colon or the closing bracket ends a part.
    if (depth === 1) {
      parts.push(json.slice(start, index));
      start = index + 1;
    }
    if (token === "]" || token === "}") depth--;
  }
  return parts;
}

function valueOfLastKey(keysAndValues: readonly string[], key: string): string | undefined {
  const keyIndex = keysAndValues.findLastIndex((part, i) => i % 2 === 0 && parsedJson(part) === key);
  return keysAndValues[keyIndex + 1];
}

function followPath(json: string, path: string): string | null {
  const steps = [...path.slice(1).matchAll(PATH_STEP)];
  if (steps.map(([step]) => step).join("") !== path.slice(1))
    throw sqlStateError("22023", `bad JSON path: ${path}`, "Write it like $.key[0].");
  let member: string | null = json;
  for (const [, quotedKey, bareKey, indexFromStart, indexFromEnd] of steps) {
    // Only an array or an object has members.
    if (member === null || !/^\s*[[{]/.test(member)) return null;
    const objectKey = quotedKey === undefined ? bareKey : String(parsedJson(quotedKey));
    member = memberOf(member, objectKey ?? Number(indexFromStart ?? indexFromEnd));
  }
  return member;
}

/** Converts numeric text to a number, and `true` and `false` to 1 and 0. Any other text is returned unchanged. */
export function scalarIn(text: string): SqlValue {
  if (text === "true" || text === "false") return BigInt(text === "true");
  if (/^-?\d{1,19}$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text)) return BigInt(text);
  return /^-?\d+(\.\d+)?(e[-+]?\d+)?$/i.test(text) ? Number(text) : text;
}

/** Implements `->>` as SQLite does: a JSON number becomes a number, and a JSON string becomes text. */
export function memberValue(json: string, key: string | number): SqlValue {
  const member = json === "null" ? null : memberOf(json, key);
  if (member === null || member === "null") return null;
  return member.startsWith('"') ? decodeString(member) : scalarIn(member);
}

/** Implements `->>` as PostgreSQL does, which always returns text. */
export function memberText(json: string, key: string | number): string | null {
  const member = json === "null" ? null : memberOf(json, key);
  if (member === null || member === "null") return null;
  return member.startsWith('"') ? decodeString(member) : member;
}

function decodeString(member: string): string {
  const text = String(parsedJson(member));
  if (!/[\0\p{Surrogate}]/u.test(text)) return text;
  throw unsupported("a JSON string with a NUL or an unpaired surrogate", "Extract it with -> instead.");
}

export function lengthOfArray(json: string): bigint {
  const whole = parsedJson(json);
  if (Array.isArray(whole)) return BigInt(whole.length);
  throw sqlStateError(
    "22023",
    "cannot get array length of a non-array",
    "Keep the rows where json_type(value) = 'array'.",
  );
}
