/**
 * Rejects JSON that would take too much memory to parse, such as a request body of a million `[]`. The text is scanned
 * once, before `JSON.parse` sees it. The scan skips strings, and counts punctuation: a colon is a key, a comma is a
 * further value, and an opening bracket or brace is a list or an object. It does not check the syntax.
 */
import { AppError } from "@patina/base";

/** The deepest nesting allowed, as in SQLite's JSON functions. Much deeper values would overflow the stack. */
export const JSON_DEPTH_MAX = 1000;

/**
 * The most lists and objects in one text. Each can take a hundred bytes of memory for only two or three bytes of text.
 * The parser, in another file, applies the same limit to the numbers whose exact digits it has to preserve.
 */
export const PARTS_MAX = 500_000;
/** The most keys in one object. They take far more memory than the same number of keys in many small objects. */
const NAMES_MAX = 200_000;

/** An object's item count starts here, so that its commas never reach the limit for lists. */
const NOT_A_LIST = -Infinity;

/** A limit on the length of lists. It is checked on the JSON text, before any memory is spent on the items. */
export interface ListLimit {
  readonly itemsMax: number;
  /** Whether the limit holds for a list at this depth. The body itself has depth 1. */
  readonly appliesAt: (depth: number) => boolean;
  readonly refusal: () => AppError;
}

/** Throws `bad-request` for a text that would take too much memory to parse. */
export function assertJsonWithinLimits(text: string, lists?: ListLimit, valuesMax = Infinity): void {
  /** The number of keys so far in the open object at each depth. */
  const keyCounts: number[] = [];
  /** The number of items so far in the open list at each depth. */
  const itemCounts: number[] = [];
  let depth = 0;
  let containerCount = 0;
  let valueCount = 1;
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if (character === '"') {
      at = endOfString(text, at) - 1;
    } else if (character === ":") {
      const keyCount = (keyCounts[depth] ?? 0) + 1;
      keyCounts[depth] = keyCount;
      if (keyCount > NAMES_MAX) throw tooManyParts("names in one object", NAMES_MAX);
    } else if (character === ",") {
      if (++valueCount > valuesMax) throw tooManyParts("values", valuesMax);
      if (lists?.appliesAt(depth) === true) {
        const itemCount = (itemCounts[depth] ?? 0) + 1;
        itemCounts[depth] = itemCount;
        if (itemCount > lists.itemsMax) throw lists.refusal();
      }
    } else if (character === "]" || character === "}") {
      depth--;
    } else if (character === "[" || character === "{") {
      if (++containerCount > PARTS_MAX) throw tooManyParts("lists and objects");
      depth++;
      keyCounts[depth] = 0;
      itemCounts[depth] = character === "[" ? 1 : NOT_A_LIST;
      if (depth <= JSON_DEPTH_MAX) continue;
      throw new AppError("bad-request", `the JSON is nested more than ${JSON_DEPTH_MAX} levels deep`, {
        hint: "Flatten the value, or send it as text.",
      });
    }
  }
}

export function tooManyParts(what: string, limit = PARTS_MAX): AppError {
  return new AppError("bad-request", `the JSON has more than ${limit} ${what}`, { hint: "Send several requests." });
}

/** The position after the quote that closes the string starting at `quote`. */
export function endOfString(text: string, quote: number): number {
  for (let end = text.indexOf('"', quote + 1); ; end = text.indexOf('"', end + 1)) {
    if (end === -1) return text.length;
    // A quote is escaped if an odd number of backslashes precedes it.
    let backslashesStart = end;
    while (text.charAt(backslashesStart - 1) === "\\") backslashesStart--;
    if ((end - backslashesStart) % 2 === 0) return end + 1;
  }
}
