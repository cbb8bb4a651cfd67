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

/** Stands for a comment that ends in a backslash. No other comment becomes an entry. */
export const CONTINUED_COMMENT = "#";

/** A backslash and the next character, if there is one. `[^]` also matches a line break. */
const ESCAPE = String.raw`\\[^]?`;
/** Each of these captures the content, and then the closing quote, which may be missing. */
const SINGLE_QUOTED = "'([^']*)('?)";
const DOUBLE_QUOTED = String.raw`"((?:${ESCAPE}|[^"\\])*)("?)`;
const QUOTED = String.raw`[ \t]*(?:${SINGLE_QUOTED}|${DOUBLE_QUOTED})`;
const REST_OF_LINE = String.raw`(?:${ESCAPE}|[^\\\r\n])*`;
const VALUE = `(?:${QUOTED})*${REST_OF_LINE}`;
/** Matches a comment, or a name with an optional `=` and value. */
const ENTRY = new RegExp(String.raw`(?<comment>[#;][^\r\n]*)|(?<name>[^ \t\r\n][^=\r\n]*)(?:=(?<text>${VALUE}))?`, "g");

export function entriesIn(content: string): EnvironmentEntry[] {
  return [...content.matchAll(ENTRY)].flatMap(({ groups = {}, index }) => {
    const { comment, name = CONTINUED_COMMENT, text } = groups;
    if (comment !== undefined && !comment.endsWith("\\")) return [];
    const line = content.slice(0, index).split(/\r\n?|\n/).length;
    return { line, name: name.replace(/[ \t]+$/, ""), text };
  });
}

export function decodeValue(text: string): string {
  const { quoted, rest } = splitValue(text);
  // A backslash preserves the next character, even a trailing space. At the end of a line, it joins two lines.
  return quoted + rest.replaceAll(/^[ \t]+|[ \t]+$|\\(?:[\r\n]|$|([^]))/g, "$1");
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
  for (const [match, single, singleEnd, double = "", doubleEnd] of text.matchAll(new RegExp(QUOTED, "gy"))) {
    // Single quotes are literal. In double quotes, a backslash joins two lines, or escapes a special character.
    quoted += single ?? double.replaceAll(/\\(?:\n|$|(["\\`$]))/g, "$1");
    length += match.length;
    isOpen = (singleEnd ?? doubleEnd) === "";
  }
  return { quoted, rest: text.slice(length), isOpen };
}
