/**
 * Parses and writes JSON without changing its numbers, for request bodies that contain row values. `JSON.parse` rounds
 * integers beyond 2^53, so two rows with such ids would become one, and it reads 1e999 as infinity. Here, such an
 * integer becomes a `bigint` if it fits into 64 bits, and any other number that would change keeps its text.
 *
 * A text with such a number is parsed twice: as it is, and with those numbers in quotes. Wherever only the second result
 * has a string, that string is the number's text. A reviver would get the same text from `JSON.parse`, but it is called
 * for every value, and so one long number in a body of 8 MiB could block the agent for several seconds.
 */
import { exactInteger, exactReal } from "@patina/base";
import {
  assertJsonWithinLimits,
  endOfString,
  JSON_DEPTH_MAX,
  type ListLimit,
  PARTS_MAX,
  tooManyParts,
} from "./json-limits.ts";

/**
 * A number that is kept as text, because neither a 64-bit integer nor a floating-point number represents it exactly.
 */
export class LongNumber {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A whole number that was written as a real, such as `2.0`. Inside a list or object, it is written back as `2`. */
export class WholeReal {
  readonly value: number;

  constructor(value: number) {
    this.value = value;
  }

  toJSON(): number {
    return this.value;
  }
}

/** Matches the numbers that might be rounded: those with 16 or more digits, or with an exponent of three digits. */
const MAYBE_ROUNDED = /[\d.]{16}|\de[+-]?\d{3}/i;
/** Matches the end of a number that may be whole, but is written as a real. */
const MAYBE_WHOLE_REAL = /(?:\.0+|\de[+-]?\d+)\s*[,\]}]/i;
/** Finds a fraction, an exponent or 16 digits, as in `2.0` or `1e3`. */
const HAS_REAL_OR_LONG_INTEGER = /\d[.e]|\d{16}/i;
/** Matches all numbers except short integers, which are skipped because a text can have millions of them. */
const REALS_AND_LONG_INTEGERS = /-?(?:\d{1,15}[.eE]|\d{16})[\d.eE+-]*/g;

/** Throws JSON.parse's own errors, and `bad-request` for a value that is nested too deeply or has too many parts. */
export function parseExactly(text: string, lists?: ListLimit): unknown {
  // A text this short cannot be nested too deeply, so the scan is skipped.
  if (text.length > JSON_DEPTH_MAX) assertJsonWithinLimits(text, lists);
  const rounded: unknown = JSON.parse(text);
  if (!MAYBE_ROUNDED.test(text)) return rounded;
  const quoted = quoteNumbers(text, MAYBE_ROUNDED, isRounded);
  return quoted === undefined ? rounded : withNumbers(rounded, JSON.parse(quoted), longNumberOf);
}

/** Like `parseExactly`, for SQL statements, whose arithmetic tells 2 from 2.0. The latter becomes a `WholeReal`. */
export function parseStatementsExactly(text: string, lists?: ListLimit): unknown {
  const parsed = parseExactly(text, lists);
  if (!MAYBE_WHOLE_REAL.test(text)) return parsed;
  const isWhole = (it: string): boolean => /[.e]/i.test(it) && Number.isSafeInteger(Number(it));
  const needsText = (it: string): boolean => isWhole(it) || (MAYBE_ROUNDED.test(it) && isRounded(it));
  const quoted = quoteNumbers(text, HAS_REAL_OR_LONG_INTEGER, needsText);
  if (quoted === undefined) return parsed;
  return withNumbers(parsed, JSON.parse(quoted), (it) =>
    isRounded(it) ? longNumberOf(it) : new WholeReal(Number(it)),
  );
}

function longNumberOf(text: string): bigint | LongNumber {
  return exactInteger(text) ?? new LongNumber(text);
}

/**
 * Like `parseExactly`, for clients that distinguish 2 from 2.0. Only short integers become a `number`; all other
 * numbers become a `LongNumber`.
 */
export function parseKeepingReals(text: string): unknown {
  if (text.length > JSON_DEPTH_MAX) assertJsonWithinLimits(text);
  const rounded: unknown = JSON.parse(text);
  const quoted = quoteNumbers(text, HAS_REAL_OR_LONG_INTEGER, () => true);
  return quoted === undefined ? rounded : withNumbers(rounded, JSON.parse(quoted), (it) => new LongNumber(it));
}

/** Like JSON.stringify, with `bigint` and `LongNumber` values as numbers. */
export function stringifyExactly(value: unknown): string {
  return JSON.stringify(value, (_, it: unknown) => {
    if (it instanceof LongNumber) return JSON.rawJSON(it.text);
    return typeof it === "bigint" ? JSON.rawJSON(String(it)) : it;
  });
}

/**
 * Quotes the numbers outside string literals for which `needsText` is true, or returns undefined if there are none.
 * `quickFilter` is a cheap test that skips stretches of text without such numbers.
 */
function quoteNumbers(text: string, quickFilter: RegExp, needsText: (number: string) => boolean): string | undefined {
  const pieces: string[] = [];
  let copiedUpTo = 0;
  // Each round handles one stretch of text between two string literals.
  let stretchStart = 0;
  while (stretchStart < text.length) {
    const nextQuote = text.indexOf('"', stretchStart);
    const isLastStretch = nextQuote === -1;
    const stretch = text.slice(stretchStart, isLastStretch ? text.length : nextQuote);
    const matches = quickFilter.test(stretch) ? stretch.matchAll(REALS_AND_LONG_INTEGERS) : [];
    for (const match of matches) {
      const number = match[0];
      if (!needsText(number)) continue;
      const numberStart = stretchStart + match.index;
      pieces.push(`${text.slice(copiedUpTo, numberStart)}"${number}"`);
      if (pieces.length > PARTS_MAX) throw tooManyParts("numbers that have to be kept as they are written");
      copiedUpTo = numberStart + number.length;
    }
    if (isLastStretch) break;
    stretchStart = endOfString(text, nextQuote);
  }
  return pieces.length === 0 ? undefined : pieces.join("") + text.slice(copiedUpTo);
}

function isRounded(text: string): boolean {
  const survives = /^-?\d+$/.test(text) ? Number.isSafeInteger(Number(text)) : survivesAsFloat(text);
  return !survives;
}

/**
 * Whether a number survives being read as a float and printed again. For example, 1152921504606846976.0 does not: a
 * float holds it exactly, but it would be printed with other digits.
 */
function survivesAsFloat(text: string): boolean {
  const printed = String(Number(text));
  if (printed === text) return true;
  const fitsFloat = exactReal(text) !== undefined;
  return fitsFloat && exactInteger(text) === exactInteger(printed);
}

/** Replaces the numbers of `parsed` that are strings in `quoted` with the result of `toNumber`. It changes `parsed`. */
function withNumbers(parsed: unknown, quoted: unknown, toNumber: (text: string) => unknown): unknown {
  if (typeof quoted === "string") return typeof parsed === "string" ? parsed : toNumber(quoted);
  if (typeof quoted !== "object" || quoted === null) return parsed;
  const [target, source] = [parsed, quoted] as [Record<string | number, unknown>, Record<string | number, unknown>];
  if (Array.isArray(quoted))
    for (let i = 0; i < quoted.length; i++) target[i] = withNumbers(target[i], source[i], toNumber);
  else for (const name of Object.keys(source)) target[name] = withNumbers(target[name], source[name], toNumber);
  return parsed;
}
