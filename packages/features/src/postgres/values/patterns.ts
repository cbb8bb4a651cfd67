/**
 * Translates the patterns in queries from PostgreSQL clients. Regular expressions (the `~` operator) become
 * JavaScript's, and LIKE patterns become SQLite's. Syntax that has no certain equivalent is rejected, so that it cannot
 * silently match different rows.
 */
import { sqlStateError, unsupported } from "../refusals.ts";

const LETTER = String.raw`\p{Alphabetic}`;
const WORD = `${LETTER}0-9_`;
/** Translations that apply inside square brackets. */
const INSIDE_BRACKETS: ReadonlyMap<string, string> = new Map([
  ["[:digit:]", "0-9"],
  ["[:alpha:]", LETTER],
  ["[:alnum:]", `${LETTER}0-9`],
  ["[:xdigit:]", "0-9a-fA-F"],
  ["[:space:]", "\\s"],
  ["[:upper:]", "\\p{Uppercase}"],
  ["[:lower:]", "\\p{Lowercase}"],
  ["[:blank:]", " \\t"],
  ["[:word:]", WORD],
  ["\\w", WORD],
]);
const [WORD_START, WORD_END] = [`(?<![${WORD}])(?=[${WORD}])`, `(?<=[${WORD}])(?![${WORD}])`];
/** Translations that apply outside square brackets. */
const OUTSIDE_BRACKETS: ReadonlyMap<string, string> = new Map([
  ["\\w", `[${WORD}]`],
  ["\\W", `[^${WORD}]`],
  ["\\m", WORD_START],
  ["\\M", WORD_END],
  ["\\y", `(?:${WORD_START}|${WORD_END})`],
  ["\\A", "^"],
  ["\\Z", "$"],
  ["]", "\\]"],
  ["}", "\\}"],
  ["{", "\\{"],
]);
/**
 * Splits a pattern into pieces, so that `[a-z]{2,3}\.x` gives `[a-z]`, `{2,3}`, `\.` and `x`. Its alternatives are:
 *
 *   \[\^?\]?(?:…)*\]     a bracket expression, which may contain classes, escapes and a literal `]` at its start
 *   \{\d+(?:,\d*)?\}     a repetition count
 *   \\?.                 one character, with or without a backslash
 */
const PIECE = /\[\^?\]?(?:\[:\w+:\]|\\.|[^\]\\[]|\[(?!:\w+:\]))*\]|\{\d+(?:,\d*)?\}|\\?./gsu;

export function regExpOf(pattern: string, ignoresCase: boolean): RegExp {
  // A leading `(?i)` makes the pattern ignore case. It is removed here, and becomes a flag below.
  const body = pattern.replace(/^\(\?i\)/, "");
  const source = body.replace(PIECE, (piece) => {
    // Translate a piece outside brackets as a whole. A lone `[` is a bracket that was never closed.
    if (!piece.startsWith("[") || piece === "[") return OUTSIDE_BRACKETS.get(piece) ?? translateEscape(piece);
    // Inside brackets, translate each class (`[:digit:]`), each escape and each literal bracket.
    const inner = piece.slice(1, -1).replace(/\[:\w+:\]|\[[.=:]|\\.|[[\]]/gsu, (part) => {
      if (part.length === 1) return `\\${part}`; // A literal bracket.
      // Reject an unknown class, and the openers `[.` and `[=` of the POSIX forms `[.x.]` and `[=x=]`.
      return INSIDE_BRACKETS.get(part) ?? (part.startsWith("[") ? refuse(part) : translateEscape(part));
    });
    return `[${inner}]`;
  });
  try {
    return new RegExp(source, ignoresCase || body !== pattern ? "siu" : "su");
  } catch {
    throw sqlStateError(
      "2201B",
      `the regular expression "${pattern}" cannot be read`,
      "Check its brackets, and leave out options.",
    );
  }
}

function translateEscape(piece: string): string {
  // Keep plain text, and the escapes that JavaScript shares, such as `\d` and `\n`.
  if (!piece.startsWith("\\") || /^\\[dDsSnrtf]?$/.test(piece)) return piece;
  // Reject any other escaped letter or digit. Write escaped punctuation as its code point, such as `\u{2d}` for `\-`,
  // because JavaScript's Unicode mode forbids needless escapes.
  return /^\\[a-z\d]/i.test(piece) ? refuse(piece) : `\\u{${piece.codePointAt(1)?.toString(16)}}`;
}

function refuse(piece: string): never {
  throw unsupported(`${piece} in a regular expression`, String.raw`Use \d, \s, \w, \y or a list in brackets.`);
}

/**
 * Rewrites a LIKE pattern to use a backslash as its escape character. The client's `escape` cannot simply be passed on,
 * because it may be empty, which SQLite does not allow.
 */
export function likePatternOf(pattern: string, escape: string): string {
  if (Array.from(escape).length > 1)
    throw sqlStateError("22025", "invalid escape string", "Give one character, or none.");
  let result = "";
  let followsEscape = false;
  for (const character of pattern) {
    const startsEscape: boolean = !followsEscape && character === escape;
    // With ESCAPE '!', `!%` becomes `\%`. A backslash in that pattern is an ordinary character, so it becomes `\\`.
    if (!startsEscape) result += followsEscape || character === "\\" ? `\\${character}` : character;
    followsEscape = startsEscape;
  }
  // Reject a trailing escape character, because PostgreSQL has no single behaviour to copy. Depending on the text,
  // PostgreSQL either fails or finds no match.
  if (followsEscape)
    throw unsupported("a LIKE pattern that ends in its escape character", "Write that character twice.");
  return result;
}
