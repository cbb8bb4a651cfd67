/**
 * Decides whether a user's SQL transaction may start on the agent's main thread, where SQLite cannot be interrupted. A
 * statement qualifies as cheap if its cost per row is bounded: it uses one table, no subquery, and only cheap
 * expressions. `WriteCounter` then limits the number and size of the rows while the statement runs. Other transactions
 * run in a separate process that can be killed.
 *
 * Cost is measured in copies: how many times a statement may copy one value for a row. For example, `a || a` makes two.
 */
import { sizeOfValue, type SqlValue, type Statement } from "@patina/base";
import { literalText, type TextOf, UNBOUNDED } from "./cost.ts";
import { numberParameters } from "./parameters.ts";
import { type Token, tokenize } from "./tokens.ts";
import type { FindTarget } from "./write-statement.ts";
import { maxValueCopiesOfWrite } from "./write-cost.ts";

type Tokens = readonly Token[];

/** The longest cheap statement. Beyond this limit or the next two, a transaction runs in a separate process. */
const STATEMENT_CHARS_MAX = 64 << 10;
/** The most SQL text that a cheap transaction may need to have parsed. */
const TRANSACTION_CHARS_MAX = 256 << 10;
/** The most bytes that a transaction may copy from its parameters, its text and stored values. */
export const COPIED_BYTES_MAX = 32 << 20;
/** The most SQL text in the cache `#copiesBySql`. The cache is cleared when it exceeds this limit. */
const REMEMBERED_CHARS_MAX = 1 << 20;

export class CheapWrites {
  readonly #findTable: FindTarget;
  /** Caches each statement's number of copies, as far as it follows from the SQL text alone. */
  readonly #copiesBySql = new Map<string, number>();
  #cachedChars = 0;

  constructor(find: FindTarget) {
    this.#findTable = find;
  }

  /** Whether the transaction is cheap enough, both to parse and to execute, to start on the main thread. */
  isCheap(statements: readonly Statement[]): boolean {
    const parsedOnlyOnce = new Set<string>();
    let charsToParse = 0;
    let bytesToCopy = 0;
    for (const statement of statements) {
      const { sql } = statement;
      // First limit the work of parsing. A statement that is repeated 1,000 times is normally parsed only once.
      if (!parsedOnlyOnce.has(sql)) charsToParse += sql.length;
      if (sql.length > STATEMENT_CHARS_MAX || charsToParse > TRANSACTION_CHARS_MAX) return false;
      // The exception is a statement whose cost depends on a parameter, as in `name LIKE ?`. Each repetition is parsed.
      const isCostKnownFromText = this.#copiesWithoutParameters(sql) !== UNBOUNDED;
      if (isCostKnownFromText) parsedOnlyOnce.add(sql);

      // Then limit the work of executing. UNBOUNDED is infinite, and so always exceeds the limit.
      bytesToCopy += this.maxValueCopies(statement) * sizeOf(statement);
      if (bytesToCopy > COPIED_BYTES_MAX) return false;
    }
    return true;
  }

  /**
   * Returns the most copies of one value that the statement makes per row, or UNBOUNDED if its cost has no known bound.
   */
  maxValueCopies(statement: Statement): number {
    const copies = this.#copiesWithoutParameters(statement.sql);
    if (copies !== UNBOUNDED) return copies;
    // A search such as `LIKE ?` is cheap if its pattern is short, so try again with the actual parameters.
    return this.#countCopies(statement.sql, statement.params);
  }

  #copiesWithoutParameters(sql: string): number {
    const cachedCopies = this.#copiesBySql.get(sql);
    if (cachedCopies !== undefined) return cachedCopies;
    this.#cachedChars += sql.length;
    if (this.#cachedChars > REMEMBERED_CHARS_MAX) {
      this.#copiesBySql.clear();
      this.#cachedChars = sql.length;
    }
    const copies = this.#countCopies(sql);
    this.#copiesBySql.set(sql, copies);
    return copies;
  }

  /** Computes a statement's number of copies. Without `params`, only the strings in the SQL itself are known. */
  #countCopies(sql: string, params?: Statement["params"]): number {
    try {
      const tokens = tokenize(sql);
      while (tokens.at(-1)?.text === ";") tokens.pop();
      const textOf = params === undefined ? literalText : textLookupWithParameters(tokens, params);
      return maxValueCopiesOfWrite(tokens, this.#findTable, textOf);
    } catch {
      return UNBOUNDED; // The statement is invalid. Its error is reported when the separate process runs it.
    }
  }
}

/** Returns the size of a statement's text plus its parameters. */
export function sizeOf({ sql, params }: Statement): number {
  return Object.values(params).reduce((sum: number, value) => sum + sizeOfValue(value), sql.length);
}

/** Returns a function that gives the text of a string literal, or of the value that is bound to a parameter. */
function textLookupWithParameters(tokens: Tokens, params: Statement["params"]): TextOf {
  const { numberOf } = numberParameters(tokens);
  const values = params as Readonly<Record<number | string, SqlValue>>;
  return (token) => {
    const number = token && numberOf.get(token);
    if (token === undefined || number === undefined) return literalText(token);
    // `params` is a list or an object. The value of `?2` is `params[1]`, and the value of `:name` is `params.name`.
    const value = values[Array.isArray(params) ? number - 1 : token.text.slice(1)];
    return typeof value === "string" ? value : undefined;
  };
}
