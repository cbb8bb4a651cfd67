/**
 * Implements the syntax of systemd's `EnvironmentFile=`, for `environment-file.ts`. `entriesIn` splits a file into
 * entries, and `decodeValue` removes quotes and escapes. A value consists of quoted parts, and then an unquoted rest:
 *
 *   A="x y" 'z'     is   x yz
 *   A=x "y"         is   x "y"        a quote is special only at the start, or after another quoted part
 *   A=x # note      is   x # note     a comment needs a line of its own
 *   A="x            swallows the rest of the file, because the quote is not closed
 */

export interface EnvironmentEntry {
  readonly line: number;
  /** The text before the `=`, or `CONTINUED_COMMENT`. */
  readonly name: string;
  /** The value as it is written, or undefined for a line without `=`. */
  readonly text: string | undefined;
}

/**
 * The `name` of the entry for a comment that ends in a backslash. Before version 254, systemd treats the next line as
 * part of such a comment, so the operator needs a warning. Other comments produce no entry.
 */
export const CONTINUED_COMMENT = "#";

/** A backslash and the next character, if there is one. `[^]` also matches a line break. */
const ESCAPE = String.raw`\\[^]?`;
const SINGLE_QUOTED = "'(?<single>[^']*)(?<singleEnd>'?)";
const DOUBLE_QUOTED = String.raw`"(?<double>(?:${ESCAPE}|[^"\\])*)(?<doubleEnd>"?)`;
/** One quoted part, whose closing quote may be missing. */
const QUOTED = String.raw`[ \t]*(?:${SINGLE_QUOTED}|${DOUBLE_QUOTED})`;
const REST_OF_LINE = String.raw`(?:${ESCAPE}|[^\\\r\n])*`;
const VALUE = `(?:${QUOTED})*${REST_OF_LINE}`;
const COMMENT = String.raw`[#;][^\r\n]*`;
const NAME = String.raw`[^ \t\r\n][^=\r\n]*`;
const ENTRY = new RegExp(`(?<comment>${COMMENT})|(?<name>${NAME})(?:=(?<text>${VALUE}))?`, "g");

export function entriesIn(content: string): EnvironmentEntry[] {
  return [...content.matchAll(ENTRY)].flatMap(({ groups = {}, index }) => {
    const { comment, name, text } = groups;
    if (comment !== undefined && !comment.endsWith("\\")) return [];
    const line = content.slice(0, index).split(/\r\n?|\n/).length;
    return { line, name: name === undefined ? CONTINUED_COMMENT : name.replace(/[ \t]+$/, ""), text };
  });
}

export function decodeValue(text: string): string {
  const { quoted, rest } = splitValue(text);
  return quoted + decodeUnquoted(rest);
}

/**
 * Trims blanks, joins continued lines, and turns `\x` into `x`. All three happen in one pass, so that an escaped blank
 * is not first unescaped and then trimmed.
 */
function decodeUnquoted(text: string): string {
  const outerBlanks = /^[ \t]+|[ \t]+$/.source;
  const continuation = /\\(?:[\r\n]|$)/.source;
  const escaped = /\\(?<kept>[^])/.source;
  // The group `kept` is empty for blanks and continuations, so those matches are simply removed.
  return text.replaceAll(new RegExp(`${outerBlanks}|${continuation}|${escaped}`, "g"), "$<kept>");
}

/** Joins continued lines, and removes the backslash before a quote, a backslash, a backtick or a dollar sign. */
function decodeDoubleQuoted(text: string): string {
  const continuation = /\\(?:\n|$)/.source;
  const escaped = /\\(?<kept>["\\`$])/.source;
  return text.replaceAll(new RegExp(`${continuation}|${escaped}`, "g"), "$<kept>");
}

/** Removes what a shell would take as a trailing comment: `"a # b" # c` becomes `"a # b"`. */
export function withoutComment(text: string): string {
  const { rest } = splitValue(text);
  return text.slice(0, text.length - rest.length) + rest.replace(/[ \t]+#[^]*/, "");
}

/**
 * Splits a value into its leading quoted parts, without their quotes, and the rest as it is written. `isOpen` means
 * that the last quote is not closed.
 */
export function splitValue(text: string): { quoted: string; rest: string; isOpen: boolean } {
  let quoted = "";
  let length = 0;
  let isOpen = false;
  // The sticky flag `y` ends the loop at the first text that is not quoted.
  for (const match of text.matchAll(new RegExp(QUOTED, "gy"))) {
    const { single, singleEnd, double = "", doubleEnd } = match.groups ?? {};
    quoted += single ?? decodeDoubleQuoted(double); // Single quotes have no escapes.
    length += match[0].length;
    isOpen = (singleEnd ?? doubleEnd) === "";
  }
  return { quoted, rest: text.slice(length), isOpen };
}
