/**
 * Splits SQL into tokens in the same way as SQLite's own tokenizer (tokenize.c). Patina uses the tokens to find a
 * statement's verb, target table and clauses, without being misled by the contents of strings or comments. This is not
 * a parser: SQLite still compiles and validates every statement.
 */
import { AppError, textPositionOf } from "@patina/base";

export type TokenKind = "word" | "quoted" | "string" | "number" | "blob" | "parameter" | "punctuation";

export interface Token {
  readonly kind: TokenKind;
  /** The token exactly as it appears in the SQL. */
  readonly text: string;
  /** A word in upper case, a quoted name or string without its quotes, anything else as written. */
  readonly value: string;
  readonly start: number;
  readonly end: number;
  /** The number of parentheses that enclose the token. A parenthesis does not count itself. */
  readonly depth: number;
}

const SPACE = /[ \t\n\f\r\ufeff]/; // SQLite also skips a byte order mark wherever a token could begin.
const WORD_START = /[A-Za-z_\u0080-\uffff]/;
const WORD = /[A-Za-z0-9_$\u0080-\uffff]/;

const CLOSING: Readonly<Record<string, string>> = { '"': '"', "`": "`", "[": "]", "'": "'" };

/** All tokens except white space and comments. Throws `sql-error` for an unclosed quote and for a NUL. */
export function tokenize(sql: string): Token[] {
  return [...eachToken(sql)];
}

/** Like `tokenize`, for long texts: a list of tokens takes up to a hundred times the memory of its text. */
export function* eachToken(sql: string): Generator<Token, void> {
  // SQLite would stop reading at the NUL and run the text before it.
  if (sql.includes("\0")) {
    throw new AppError("sql-error", "the SQL has a NUL character", {
      hint: "Remove it.",
      details: textPositionOf(sql, sql.indexOf("\0")),
    });
  }
  let at = 0;
  let depth = 0;
  while (at < sql.length) {
    const skipped = skipBlank(sql, at);
    if (skipped > at) {
      at = skipped;
      continue;
    }
    const { kind, end } = scan(sql, at);
    const text = sql.slice(at, end);
    if (text === ")") depth--;
    yield { kind, text, value: valueOf(kind, text), start: at, end, depth };
    if (text === "(") depth++;
    at = end;
  }
}

/** Splits tokens into statements without semicolons. Empty statements are dropped. */
export function statementsOf(tokens: readonly Token[]): (readonly Token[])[] {
  const statements: Token[][] = [[]];
  for (const token of tokens) {
    if (token.text === ";") statements.push([]);
    else statements.at(-1)?.push(token);
  }
  return statements.filter((statement) => statement.length > 0);
}

/** Whether the token is one of these keywords, unquoted. */
export function isWord(token: Token | undefined, ...words: readonly string[]): boolean {
  return token?.kind === "word" && words.includes(token.value);
}

/** The name that a token stands for where SQL expects one: bare, quoted, or a string, which SQLite tolerates. */
export function nameOf(token: Token | undefined): string | undefined {
  if (token === undefined) return undefined;
  if (token.kind === "word") return token.text;
  return token.kind === "quoted" || token.kind === "string" ? token.value : undefined;
}

/** Returns the case-folded names in the tokens. A string counts too, unless its neighbours show that it is a value. */
export function namesIn(tokens: readonly Token[]): string[] {
  return tokens.flatMap((token, at) => {
    const name = nameOf(token);
    if (name === undefined) return [];
    const followsOperator = /^([=<>|]|LIKE|GLOB|WHEN|THEN|ELSE|SELECT)$/.test(tokens[at - 1]?.value ?? "");
    const isValue = token.kind === "string" && followsOperator && tokens[at + 1]?.text !== ".";
    return isValue ? [] : foldName(name);
  });
}

/** Normalises a name for comparison. Like SQLite, it ignores the case of ASCII letters only. */
export function foldName(name: string): string {
  return name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/** Returns the SQL with each token for which `replacementOf` returns text replaced by that text. */
export function replaceTokens(
  sql: string,
  tokens: readonly Token[],
  replacementOf: (token: Token, at: number) => string | undefined,
): string {
  let text = "";
  let copiedUpTo = 0;
  for (const [at, token] of tokens.entries()) {
    const replacement = replacementOf(token, at);
    if (replacement === undefined) continue;
    // The spaces keep the replacement from merging with its neighbours.
    text += `${sql.slice(copiedUpTo, token.start)} ${replacement} `;
    copiedUpTo = token.end;
  }
  return text + sql.slice(copiedUpTo);
}

function skipBlank(sql: string, start: number): number {
  let at = start;
  while (at < sql.length && SPACE.test(sql.charAt(at))) at++;
  if (sql.startsWith("--", at)) {
    const end = sql.indexOf("\n", at);
    return end === -1 ? sql.length : end + 1;
  }
  if (sql.startsWith("/*", at)) {
    const end = sql.indexOf("*/", at + 2);
    return end === -1 ? sql.length : end + 2; // SQLite also lets an unclosed comment run to the end.
  }
  return at;
}

function scan(sql: string, start: number): { kind: TokenKind; end: number } {
  const first = sql.charAt(start);
  if (/[xX]/.test(first) && sql.charAt(start + 1) === "'") return { kind: "blob", end: quotedEnd(sql, start + 1) };
  if (first === "'") return { kind: "string", end: quotedEnd(sql, start) };
  if (CLOSING[first] !== undefined) return { kind: "quoted", end: quotedEnd(sql, start) };
  if (WORD_START.test(first)) return { kind: "word", end: runEnd(sql, start, WORD) };
  if (/[0-9]/.test(first) || (first === "." && /[0-9]/.test(sql.charAt(start + 1)))) {
    return { kind: "number", end: runEnd(sql, start, /[A-Za-z0-9_.]/) };
  }
  if (first === "?") return { kind: "parameter", end: runEnd(sql, start + 1, /[0-9]/) };
  if (/[:@$#]/.test(first)) return { kind: "parameter", end: runEnd(sql, start + 1, WORD) };
  return { kind: "punctuation", end: start + 1 };
}

/** Returns the end of the run of `allowed` characters that begins at `start`. */
function runEnd(sql: string, start: number, allowed: RegExp): number {
  let at = start;
  while (at < sql.length && allowed.test(sql.charAt(at))) at++;
  return at;
}

function quotedEnd(sql: string, start: number): number {
  const close = CLOSING[sql.charAt(start)] ?? "'";
  for (let at = start + 1; at < sql.length; at++) {
    if (sql.charAt(at) !== close) continue;
    // A doubled quote stands for the quote itself, except in [brackets].
    if (close !== "]" && sql.charAt(at + 1) === close) at++;
    else return at + 1;
  }
  throw new AppError("sql-error", `unclosed ${sql.charAt(start)} in the SQL text`, {
    hint: "Close the quote.",
    details: textPositionOf(sql, start),
  });
}

function valueOf(kind: TokenKind, text: string): string {
  if (kind === "word") return text.toUpperCase();
  if (kind !== "quoted" && kind !== "string") return text;
  const quote = text.charAt(0);
  const inner = text.slice(1, -1);
  return quote === "[" ? inner : inner.replaceAll(quote + quote, quote);
}
