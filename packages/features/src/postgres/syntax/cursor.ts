/**
 * The token cursor of the PostgreSQL listener's SQL parser. It tracks the current position, offers helpers to peek at
 * and consume tokens, and limits a statement's size and nesting. When parsing fails, it distinguishes real syntax
 * errors from valid PostgreSQL syntax that Patina does not support.
 */
import { sqlStateError, tooComplex, unsupported } from "../refusals.ts";
import { type Token, tokensOf } from "./tokens.ts";

/** The greatest depth of a statement's tree. Each operator in a chain such as `a + b + c` adds one level. */
export const DEPTH_MAX = 400;
const TOKENS_MAX = 200_000;

/** Keywords that cannot be used as names unless they are quoted. */
const RESERVED = new Set(
  `all and any array as asc between by case cast collate cross desc distinct else end escape except exists fetch for from full glob
   group having ilike in inner intersect into is isnull join lateral left like limit natural not notnull null offset on or order
   outer regexp right select similar some tablesample then union using values when where window with`.split(/\s+/),
);
const UNSUPPORTED_KEYWORDS = new Set(
  "lateral similar tablesample for into within array any all some symmetric sets".split(" "),
);
/**
 * Patterns of unsupported PostgreSQL syntax, with a description of each. They are matched against the tokens around the
 * place where the parser stopped, which is marked ‸. A string appears as `'`, and any other value as `_`.
 */
const UNSUPPORTED_PHRASES: readonly (readonly [RegExp, string])[] = [
  [/select (distinct |all )?‸ (from|where|union|limit|\)|$)/, "a SELECT without columns"],
  [/\. ‸ \*/, "a whole row as a value"],
  [/\) ‸ \./, "a field of a row"],
  [/\) ‸ (union|intersect|except|order|limit)/, "a subquery that begins with a parenthesis"],
  [/‸ with ordinality/, "WITH ORDINALITY"],
  [/‸ overlaps|overlaps ‸/, "OVERLAPS"],
  [/‸ placing/, "OVERLAY"],
  [/\) ‸ (search|cycle)/, "SEARCH or CYCLE"],
  [/‸ using [<>]/, "ORDER BY with USING"],
  [/group by (‸ distinct|\( ‸ \))/, "this GROUP BY"],
  [/rows ‸ from/, "ROWS FROM"],
  [/variadic ‸|= ‸ >|‸ : =/, "a named or variadic argument"],
  [/\[ (\S+ )?‸ :/, "a slice of an array"],
  [/(year|day|hour|minute) (‸ to|to ‸)/, "an interval with TO"],
  [/‸ (@|\| \/|\|\| \/)|\| ‸ \//, "this operator"],
  [/[a-z]\w* ‸ '/, "a type or a letter before this string"],
];

export class Cursor {
  readonly #sql: string;
  readonly #tokens: Token[] = [];
  #at = 0;
  #depth = 0;

  constructor(sql: string) {
    this.#sql = sql;
    for (const token of tokensOf(sql)) {
      if (this.#tokens.push(token) > TOKENS_MAX) throw tooComplex(`has more than ${TOKENS_MAX} tokens`);
    }
  }

  peek(ahead = 0): Token | undefined {
    return this.#tokens[this.#at + ahead];
  }

  /** Returns the token's text if it is an unquoted word or a symbol, and otherwise an empty string. */
  peekWord(ahead = 0): string {
    const token = this.peek(ahead);
    return token?.kind === "word" || token?.kind === "symbol" ? token.value : "";
  }

  next(): Token {
    const token = this.peek();
    if (token === undefined) throw this.unexpected();
    this.#at++;
    return token;
  }

  /** Consumes this sequence of keywords or symbols if it comes next, and says whether it did. */
  takeIf(...words: readonly string[]): boolean {
    const isMatch = words.every((word, i) => this.peekWord(i) === word);
    if (isMatch) this.#at += words.length;
    return isMatch;
  }

  takeOne<Word extends string>(...words: readonly Word[]): Word | undefined {
    return words.find((word) => this.takeIf(word));
  }

  expect(...words: readonly string[]): void {
    for (const word of words) if (!this.takeIf(word)) throw this.unexpected();
  }

  isAtName(): boolean {
    const token = this.peek();
    return token?.kind === "quoted" || (token?.kind === "word" && !RESERVED.has(token.value));
  }

  isAtQuery(ahead = 0): boolean {
    return ["select", "values", "with"].includes(this.peekWord(ahead));
  }

  /** Consumes a name. Reserved words are accepted too, as they are after AS or a dot. */
  readName(): string {
    if (!["word", "quoted", "string"].includes(this.peek()?.kind ?? "")) throw this.unexpected();
    return this.next().value;
  }

  list<T>(read: () => T): T[] {
    const items = [read()];
    while (this.takeIf(",")) items.push(read());
    return items;
  }

  readThenExpect<T>(close: string, read: () => T): T {
    const inner = read();
    this.expect(close);
    return inner;
  }

  inParentheses<T>(read: () => T): T {
    this.expect("(");
    return this.readThenExpect(")", read);
  }

  withinDepthLimit<T>(read: () => T): T {
    if (++this.#depth > DEPTH_MAX) throw tooComplex(`has more than ${DEPTH_MAX} levels`);
    const inner = read();
    this.#depth--;
    return inner;
  }

  /**
   * Builds the error for the next token: "not supported" if it is recognised as valid PostgreSQL, or else a syntax
   * error.
   */
  unexpected(): Error {
    const token = this.peek();
    if (UNSUPPORTED_KEYWORDS.has(this.peekWord())) return unsupported(`${this.peekWord().toUpperCase()} in this place`);
    const around = [-3, -2, -1, 0, 1].map((i) => {
      const { kind } = this.peek(i) ?? {};
      let text = this.peekWord(i) || "_";
      if (kind === undefined) text = "";
      if (kind === "string") text = "'";
      return i === 0 ? `‸ ${text}` : text;
    });
    const phrase = UNSUPPORTED_PHRASES.find(([pattern]) => pattern.test(around.join(" ").replace(/ $/, "")));
    if (phrase !== undefined) return unsupported(phrase[1]);
    const place = token === undefined ? "end of input" : `or near "${this.#sql.slice(token.start, token.end)}"`;
    return sqlStateError(
      "42601",
      `syntax error at ${place}`,
      "Use the SQL that ops/guide/reference/postgres.md lists.",
    );
  }
}
