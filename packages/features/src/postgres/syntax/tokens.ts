/**
 * The tokeniser of the PostgreSQL listener. It splits SQL by PostgreSQL's rules, including nested comments and
 * dollar-quoted strings. It also accepts SQLite's blob literals, and its names in backticks or square brackets.
 */
import { foldName } from "@patina/database/threads";
import { sqlStateError, unsupported } from "../refusals.ts";

export interface Token {
  readonly kind: "word" | "quoted" | "string" | "number" | "blob" | "parameter" | "symbol";
  /** A word in lower case; a name, string or blob without its quotes; a parameter's number. */
  readonly value: string;
  readonly start: number;
  readonly end: number;
}

type Scanned = readonly [kind: Token["kind"], value: string, end: number];

const BLANK = /[ \t\n\f\r\ufeff]+|--[^\n\r]*/y;
const DOLLAR_QUOTE = /\$(?:[A-Za-z_]\w*)?\$/y;
const WORD = /[A-Za-z_\u0080-\uffff][\w$\u0080-\uffff]*/y;
const NUMBER = /0x[\da-f]+|(?:\d+(?:_\d+)*(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?/iy;
const PARAMETER = /\$\d+/y;
/** An operator of several characters, such as `::`, `->>` or `<=`, or else any single character (`[^]`). */
const SYMBOL = /::|->>?|#>>?|!?~~?\*?|<[=><@]|>[=>]|[!=]=|\|\||&&|@[>@]|[^]/y;
const ESCAPES: Readonly<Record<string, string>> = { n: "\n", t: "\t", r: "\r", b: "\b", f: "\f", "\\": "\\", "'": "'" };

export function* tokensOf(sql: string): Generator<Token, void> {
  if (sql.includes("\0")) throw sqlStateError("22021", "the SQL has a NUL character", "Remove it.");
  let last: Token | undefined;
  for (let start = afterBlanks(sql, 0); start < sql.length; start = afterBlanks(sql, last.end)) {
    // `[` is a symbol in `tags[1]` and in `ARRAY [1]`. Anywhere else, it starts a quoted name as in SQLite.
    const followsValue = last?.end === start && (last.kind !== "symbol" || ")]".includes(last.value));
    const followsArray: boolean = last?.kind === "word" && last.value === "array";
    const [kind, value, end] = scan(sql, start, followsValue || followsArray);
    last = { kind, value, start, end };
    yield last;
  }
}

function matchAt(pattern: RegExp, sql: string, at: number): string {
  pattern.lastIndex = at;
  return pattern.test(sql) ? sql.slice(at, pattern.lastIndex) : "";
}

/** Skips whitespace and comments, and returns the position of the next token. */
function afterBlanks(sql: string, start: number): number {
  let at = start;
  let commentDepth = 0;
  while (at < sql.length) {
    if (sql.startsWith("/*", at)) {
      commentDepth++;
      at += 2;
    } else if (commentDepth > 0 && sql.startsWith("*/", at)) {
      commentDepth--;
      at += 2;
    } else if (commentDepth > 0) {
      at++;
    } else {
      const blank = matchAt(BLANK, sql, at);
      if (blank === "") break;
      at += blank.length;
    }
  }
  return at;
}

function scan(sql: string, start: number, isBracketSymbol: boolean): Scanned {
  const first = sql.charAt(start);
  if ("(),;".includes(first)) return ["symbol", first, start + 1];
  // A letter directly before a quote selects the kind of literal: x'…' is a blob, and e'…' has backslash escapes.
  const prefix = sql.charAt(start + 1) === "'" ? first.toLowerCase() : "";
  if (first === "'") return quoted("string", sql, start, "'");
  if (first === '"' || first === "`") return quoted("quoted", sql, start, first);
  if (first === "[" && !isBracketSymbol) return quoted("quoted", sql, start, "]");
  if (prefix === "x") return quoted("blob", sql, start + 1, "'");
  if (prefix === "e") return quoted("string", sql, start + 1, "'", true);
  if (/^u&['"]/i.test(sql.slice(start, start + 3)))
    throw unsupported("U& before a quote", "Write the characters themselves.");
  const tag = first === "$" ? matchAt(DOLLAR_QUOTE, sql, start) : "";
  if (tag !== "") {
    const close = sql.indexOf(tag, start + tag.length);
    if (close === -1) throw unclosed(tag);
    return ["string", sql.slice(start + tag.length, close), close + tag.length];
  }
  return unquoted(sql, start);
}

function unquoted(sql: string, start: number): Scanned {
  const word = matchAt(WORD, sql, start);
  if (word !== "") return ["word", foldName(word), start + word.length];
  const number = matchAt(NUMBER, sql, start);
  if (number !== "") return ["number", number.toLowerCase().replaceAll("_", ""), checkedEndOf(number, sql, start)];
  const parameter = matchAt(PARAMETER, sql, start);
  if (parameter !== "") return ["parameter", parameter.slice(1), checkedEndOf(parameter, sql, start)];
  const symbol = matchAt(SYMBOL, sql, start);
  return ["symbol", symbol, start + symbol.length];
}

/** Returns where a number or parameter ends. Rejects `10ms`, in which `ms` would otherwise silently become an alias. */
function checkedEndOf(text: string, sql: string, start: number): number {
  const end = start + text.length;
  if (matchAt(WORD, sql, end) !== "")
    throw sqlStateError("42601", `trailing junk after ${text}`, "Put a space after it.");
  return end;
}

/**
 * Scans a quoted token from its opening quote at `start`. A doubled closing quote stands for itself, except for `]`.
 */
function quoted(kind: Token["kind"], sql: string, start: number, close: string, hasEscapes = false): Scanned {
  let value = "";
  for (let at = start + 1; at < sql.length; at++) {
    const character = sql.charAt(at);
    if (hasEscapes && character === "\\") value += unescaped(sql.charAt(++at));
    else if (character !== close) value += character;
    else if (close !== "]" && sql.charAt(at + 1) === close) value += sql.charAt(++at);
    else return [kind, value, at + 1];
  }
  throw unclosed(sql.charAt(start));
}

function unescaped(letter: string): string {
  const character = ESCAPES[letter];
  if (character === undefined) throw unsupported(`the escape \\${letter}`, "Pass the text as a parameter.");
  return character;
}

function unclosed(quote: string): Error {
  return sqlStateError("42601", `unclosed ${quote} in the SQL text`, "Close the quote.");
}
