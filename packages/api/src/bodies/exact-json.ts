/**
 * Parses and writes JSON without changing its numbers, for request bodies that contain row values. `JSON.parse` rounds
 * integers beyond 2^53, so two rows with such ids would become one, and it reads 1e999 as infinity. Here, such an
 * integer becomes a `bigint` if it fits into 64 bits, and any other number that would change keeps its text. The file
 * also rejects JSON that would take too much memory to parse.
 */
import { AppError, exactInteger, exactReal } from "@patina/base";

/**
 * A number that is kept as text, because neither a 64-bit integer nor a floating-point number represents it exactly.
 */
export class LongNumber {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** The deepest nesting allowed, as in SQLite's JSON functions. Much deeper values would overflow the stack. */
export const JSON_DEPTH_MAX = 1000;

/**
 * The most lists and objects in one text, and also the most marked numbers. Each can take a hundred bytes of memory for
 * only two or three bytes of text.
 */
const PARTS_MAX = 500_000;
/** The most keys in one object. They take far more memory than the same number of keys in many small objects. */
const NAMES_MAX = 200_000;

/**
 * To get a number through `JSON.parse` unchanged, it is _marked_: replaced by a string with this prefix. The prefix is
 * a lone surrogate, which cannot occur in UTF-8 and which tables reject, so no valid value begins with it.
 */
const MARK = "\udbff";
const MARKED = /^\udbff-?\d+(\.\d+)?(e[+-]?\d+)?$/i;
const MARKED_IN_JSON = /"\\udbff(-?\d+(?:\.\d+)?(?:e[+-]?\d+)?)"/gi;

/** Matches the numbers that might be rounded: those with 16 or more digits, or with an exponent of three digits. */
const LONG = /[\d.]{16}|\de[+-]?\d{3}/i;
/** Matches all numbers except short integers, which are skipped because a text can have millions of them. */
const NUMBERS = /-?(?:\d{1,15}[.eE]|\d{16})[\d.eE+-]*/g;

/** A limit on the length of lists. It is checked on the JSON text, before any memory is spent on the items. */
export interface ListLimit {
  readonly itemsMax: number;
  /** Whether the limit holds for a list at this depth. The body itself has depth 1. */
  readonly appliesAt: (depth: number) => boolean;
  readonly refusal: () => AppError;
}

/** Throws JSON.parse's own errors, and `bad-request` for a value that is nested too deeply or has too many parts. */
export function parseExactly(text: string, lists?: ListLimit): unknown {
  // A text this short cannot be nested too deeply, so the scan is skipped.
  if (text.length > JSON_DEPTH_MAX) assertShallow(text, lists);
  const rounded: unknown = JSON.parse(text);
  if (!LONG.test(text)) return rounded;
  const marked = markNumbers(text, LONG, isRounded);
  return marked === undefined ? rounded : unmark(JSON.parse(marked), (it) => exactInteger(it) ?? new LongNumber(it));
}

/**
 * Like `parseExactly`, for clients that distinguish 2 from 2.0. Only short integers become a `number`; all other
 * numbers become a `LongNumber`.
 */
export function parseKeepingReals(text: string): unknown {
  if (text.length > JSON_DEPTH_MAX) assertShallow(text);
  const rounded: unknown = JSON.parse(text);
  const marked = markNumbers(text, /\d[.e]|\d{16}/i, () => true);
  return marked === undefined ? rounded : unmark(JSON.parse(marked), (it) => new LongNumber(it));
}

/** Like JSON.stringify, with `bigint` and `LongNumber` values as numbers. */
export function stringifyExactly(value: unknown): string {
  const text = JSON.stringify(value, (_, it: unknown) => {
    if (it instanceof LongNumber) return MARK + it.text;
    return typeof it === "bigint" ? `${MARK}${it}` : it;
  });
  return text.replaceAll(MARKED_IN_JSON, "$1");
}

/** Throws `bad-request` for a text that would take too much memory to parse. */
export function assertShallow(text: string, lists?: ListLimit, valuesMax = Infinity): void {
  /** The number of keys so far in the open object at each depth. */
  const names: number[] = [];
  /**
   * The number of items so far in the open list at each depth. An object starts at -Infinity, so the limit never
   * applies to it.
   */
  const items: number[] = [];
  let depth = 0;
  let containerCount = 0;
  let valueCount = 1;
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if (character === '"') {
      at = endOfString(text, at) - 1;
    } else if (character === ":") {
      const nameCount = (names[depth] ?? 0) + 1;
      names[depth] = nameCount;
      if (nameCount > NAMES_MAX) throw tooManyParts("names in one object", NAMES_MAX);
    } else if (character === ",") {
      if (++valueCount > valuesMax) throw tooManyParts("values", valuesMax);
      if (lists?.appliesAt(depth) === true) {
        const itemCount = (items[depth] ?? 0) + 1;
        items[depth] = itemCount;
        if (itemCount > lists.itemsMax) throw lists.refusal();
      }
    } else if (character === "]" || character === "}") {
      depth--;
    } else if (character === "[" || character === "{") {
      if (++containerCount > PARTS_MAX) throw tooManyParts("lists and objects");
      depth++;
      names[depth] = 0;
      items[depth] = character === "[" ? 1 : -Infinity;
      if (depth <= JSON_DEPTH_MAX) continue;
      throw new AppError("bad-request", `the JSON is nested more than ${JSON_DEPTH_MAX} levels deep`, {
        hint: "Flatten the value, or send it as text.",
      });
    }
  }
}

function tooManyParts(what: string, limit = PARTS_MAX): AppError {
  return new AppError("bad-request", `the JSON has more than ${limit} ${what}`, { hint: "Send several requests." });
}

/**
 * Marks the numbers outside string literals for which `needsMark` is true, or returns undefined if there are none.
 * `suspect` is a cheap test that skips stretches of text without such numbers.
 */
function markNumbers(text: string, suspect: RegExp, needsMark: (number: string) => boolean): string | undefined {
  const pieces: string[] = [];
  let copiedUpTo = 0;
  for (let at = 0; at < text.length;) {
    const quote = text.indexOf('"', at);
    const end = quote === -1 ? text.length : quote;
    const unquotedText = text.slice(at, end);
    for (const { 0: number, index } of suspect.test(unquotedText) ? unquotedText.matchAll(NUMBERS) : []) {
      if (!needsMark(number)) continue;
      pieces.push(`${text.slice(copiedUpTo, at + index)}"${MARK}${number}"`);
      if (pieces.length > PARTS_MAX) throw tooManyParts("numbers that have to be kept as they are written");
      copiedUpTo = at + index + number.length;
    }
    at = quote === -1 ? end : endOfString(text, quote);
  }
  return pieces.length === 0 ? undefined : pieces.join("") + text.slice(copiedUpTo);
}

function isRounded(text: string): boolean {
  const isKept = /^-?\d+$/.test(text) ? Number.isSafeInteger(Number(text)) : isKeptAsReal(text);
  return !isKept;
}

/**
 * Whether a number survives being read as a float and printed again. For example, 1152921504606846976.0 does not: a
 * float holds it exactly, but it would be printed with other digits.
 */
function isKeptAsReal(text: string): boolean {
  const real = Number(text);
  return String(real) === text || (exactReal(text) !== undefined && exactInteger(text) === exactInteger(String(real)));
}

/** The position after the quote that closes the string starting at `quote`. */
function endOfString(text: string, quote: number): number {
  for (let end = text.indexOf('"', quote + 1); ; end = text.indexOf('"', end + 1)) {
    if (end === -1) return text.length;
    // A quote is escaped if an odd number of backslashes precedes it.
    let backslashesStart = end;
    while (text.charAt(backslashesStart - 1) === "\\") backslashesStart--;
    if ((end - backslashesStart) % 2 === 0) return end + 1;
  }
}

/** Replaces each marked string in a parsed value with the result of `numberOf` for the number's text. */
function unmark(value: unknown, numberOf: (text: string) => unknown): unknown {
  if (typeof value === "string") return MARKED.test(value) ? numberOf(value.slice(1)) : value;
  if (Array.isArray(value)) return value.map((it) => unmark(it, numberOf));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, it]) => [name, unmark(it, numberOf)]));
}
