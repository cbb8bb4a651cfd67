/** PostgreSQL's `->` and `->>`. SQLite's read a key as a path, take the first of equal keys, and accept JSON5. */
import { refusal, unsupported } from "../refusals.js";

const STRING = String.raw`"[^"\\]*(?:\\.[^"\\]*)*"`;
const STRUCTURE = new RegExp(String.raw`${STRING}|[[\]{},:]`, "g");
const BLANKS = new RegExp(String.raw`(${STRING})|\s+`, "g");

export function parsedJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw refusal("22P02", "invalid input syntax for type json", "Correct the value, or pass it through json().");
  }
}

/** The items of an array, or the keys and values of an object in turn, as they are written. Parsing would change numbers. */
function partsOf(json: string): string[] {
  const parts: string[] = [];
  let [depth, start] = [0, 0];
  for (const { 0: token, index } of json.matchAll(STRUCTURE)) {
    if (token.startsWith('"')) continue;
    if (token === "[" || token === "{") {
      if (depth++ === 0) start = index + 1;
      continue;
    }
    if (depth === 1) {
      parts.push(json.slice(start, index));
      start = index + 1;
    }
    if (token === "]" || token === "}") depth--;
  }
  return parts;
}

/** A text is the key of an object, and a number the place in an array. */
export function memberOf(json: string, key: string | number): string | null {
  const whole = parsedJson(json);
  if (typeof whole !== "object" || whole === null) {
    // Here jsonb gives the value itself and json gives NULL, and the listener has one type for both.
    if (key !== 0 && key !== -1) return null;
    throw unsupported("an item of a JSON value that is no array", "Keep the rows where json_type(value) = 'array'.");
  }
  // Earlier releases read such a key as a path, and NULL would hide the change from their programs.
  if (typeof key === "string" && /^\$[.[]/.test(key) && !Object.hasOwn(whole, key))
    throw unsupported("a path after -> or ->>", "Give one key for each operator, or use json_extract.");
  if (Array.isArray(whole) !== (typeof key === "number")) return null;
  const place = typeof key === "number" && key < 0 ? key + (whole as unknown[]).length : key;
  if (!Object.hasOwn(whole, place)) return null;
  const value = (whole as Record<string | number, unknown>)[place];
  if (value === null || typeof value === "string" || typeof value === "boolean") return JSON.stringify(value);
  const parts = partsOf(json);
  const at =
    typeof place === "number" ? place : parts.findLastIndex((part, i) => i % 2 === 0 && parsedJson(part) === place) + 1;
  return parts[at]?.replace(BLANKS, "$1") ?? null;
}

export function memberText(json: string, key: string | number): string | null {
  const member = json === "null" ? null : memberOf(json, key);
  if (member === null || member === "null") return null;
  const text = member.startsWith('"') ? String(parsedJson(member)) : member;
  if (!/[\0\p{Surrogate}]/u.test(text)) return text;
  throw unsupported("a JSON string with a NUL or half a character", "Take it out with ->.");
}

export function lengthOfArray(json: string): bigint {
  const whole = parsedJson(json);
  if (Array.isArray(whole)) return BigInt(whole.length);
  throw refusal("22023", "cannot get array length of a non-array", "Keep the rows where json_type(value) = 'array'.");
}
