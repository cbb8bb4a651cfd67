/**
 * Translates the patterns in queries from PostgreSQL clients. Regular expressions (the `~` operator) become
 * JavaScript's, and LIKE patterns become SQLite's. Syntax that has no certain equivalent is rejected, so that it cannot
 * silently match different rows.
 */
import { refusal, unsupported } from "../refusals.js";

const LETTER = String.raw`\p{Alphabetic}`;
const WORD = `${LETTER}0-9_`;
/** Translations that apply inside square brackets. */
const CLASSES: ReadonlyMap<string, string> = new Map([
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
const OUTSIDE: ReadonlyMap<string, string> = new Map([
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
/** Matches one element of a pattern: a bracket expression, a repetition count, or a possibly escaped character. */
const PIECE = /\[\^?\]?(?:\[:\w+:\]|\\.|[^\]\\[]|\[(?!:\w+:\]))*\]|\{\d+(?:,\d*)?\}|\\?./gsu;

export function regExpOf(pattern: string, ignoresCase: boolean): RegExp {
  // A leading `(?i)` makes the pattern ignore case. It is removed here, and becomes a flag below.
  const body = pattern.replace(/^\(\?i\)/, "");
  const source = body.replace(PIECE, (piece) => {
    if (!piece.startsWith("[") || piece === "[") return OUTSIDE.get(piece) ?? escaped(piece);
    // Inside a bracket expression, escape literal brackets and translate classes such as `[:digit:]`. Unknown classes
    // and the forms `[.x.]` and `[=x=]` are rejected.
    const inner = piece.slice(1, -1).replace(/\[:\w+:\]|\[[.=:]|\\.|[[\]]/gsu, (part) => {
      if (part.length === 1) return `\\${part}`;
      return CLASSES.get(part) ?? (part.startsWith("[") ? refuse(part) : escaped(part));
    });
    return `[${inner}]`;
  });
  try {
    return new RegExp(source, ignoresCase || body !== pattern ? "siu" : "su");
  } catch {
    throw refusal(
      "2201B",
      `the regular expression "${pattern}" cannot be read`,
      "Check its brackets, and leave out options.",
    );
  }
}

/**
 * Translates a backslash escape. Those that JavaScript shares are kept, and other letters and digits are rejected.
 * Escaped punctuation becomes a code point, because JavaScript's Unicode mode forbids needless escapes.
 */
function escaped(piece: string): string {
  if (!piece.startsWith("\\") || /^\\[dDsSnrtf]?$/.test(piece)) return piece;
  return /^\\[a-z\d]/i.test(piece) ? refuse(piece) : `\\u{${piece.codePointAt(1)?.toString(16)}}`;
}

function refuse(piece: string): never {
  throw unsupported(`${piece} in a regular expression`, String.raw`Use \d, \s, \w, \y or a list in brackets.`);
}

/** Rewrites a LIKE pattern to use a backslash as its escape character. SQLite's ESCAPE clause cannot be empty. */
export function likePatternOf(pattern: string, escape: string): string {
  if (Array.from(escape).length > 1) throw refusal("22025", "invalid escape string", "Give one character, or none.");
  let result = "";
  let isEscaped = false;
  for (const character of pattern) {
    const startsEscape: boolean = !isEscaped && character === escape;
    if (!startsEscape) result += isEscaped || character === "\\" ? `\\${character}` : character;
    isEscaped = startsEscape;
  }
  // PostgreSQL fails or finds no match, depending on how far it gets in the text.
  if (isEscaped) throw unsupported("a LIKE pattern that ends in its escape character", "Write that character twice.");
  return result;
}
