/**
 * Decides whether a user's SQL transaction may start on the agent's main thread, where SQLite cannot be interrupted. A
 * statement qualifies as cheap if its cost per row is bounded: it uses one table, no subquery, and only cheap
 * expressions. `WriteCounter` then limits the number and size of the rows while the statement runs. Other transactions
 * run in a separate process that can be killed.
 *
 * Cost is measured in copies: how many times a statement may copy one value for a row. For example, `a || a` makes two.
 */
import { sizeOfValue, type SqlValue, type Statement } from "@patina/base";
import { inside, itemsOf } from "./clauses.js";
import { COPIES_MAX, copiesOf, literalText, type TextOf } from "./cost.js";
import { numberParameters } from "./parameters.js";
import { isWord, type Token, tokenize } from "./tokens.js";
import { type FindTarget, targetOf } from "./write-statement.js";

type Tokens = readonly Token[];

/** A transaction that exceeds any of the following limits is not rejected, but runs in a separate process. */
const STATEMENT_CHARS_MAX = 64 << 10;
/** The total length of a transaction's statements that have to be compiled, or analysed with their parameters. */
const TRANSACTION_CHARS_MAX = 256 << 10;
/** The most index lookups. A lookup that finds nothing visits no row, so it cannot be counted at run time. */
const SEEKS_MAX = 10_000;
/** The most DO UPDATE clauses in one statement, each of which needs its own counting functions. */
const UPSERTS_MAX = 8;
/** The most bytes that a transaction may copy from its parameters, its text and stored values. */
export const COPIED_BYTES_MAX = 32 << 20;
/** The total length of the statements whose results are cached. The cache is cleared when it exceeds this. */
const REMEMBERED_CHARS_MAX = 1 << 20;

export class CheapWrites {
  readonly #find: FindTarget;
  /** Caches each statement's number of copies, as far as it follows from the SQL text alone. */
  readonly #copies = new Map<string, number>();
  #rememberedChars = 0;

  constructor(find: FindTarget) {
    this.#find = find;
  }

  /** Whether the whole transaction may begin in this thread. */
  includes(statements: readonly Statement[]): boolean {
    const analysed = new Set<string>();
    let chars = 0;
    let bytes = 0;
    for (const statement of statements) {
      const { sql } = statement;
      if (!analysed.has(sql)) chars += sql.length;
      if (sql.length > STATEMENT_CHARS_MAX || chars > TRANSACTION_CHARS_MAX) return false;
      // A repeated statement counts only once, unless it has to be analysed again with each set of parameters.
      if (this.#copiesByText(sql) !== Infinity) analysed.add(sql);
      bytes += this.copiesOf(statement) * sizeOf(statement);
      if (bytes > COPIED_BYTES_MAX) return false;
    }
    return true;
  }

  /**
   * Returns the most copies of one value that the statement makes per row, or Infinity if its cost has no known bound.
   */
  copiesOf(statement: Statement): number {
    const copies = this.#copiesByText(statement.sql);
    // A search such as `LIKE ?` is cheap if its pattern is short, so try again with the actual parameters.
    return copies === Infinity ? this.#analyse(statement.sql, (tokens) => textsOf(tokens, statement)) : copies;
  }

  #copiesByText(sql: string): number {
    const cachedCopies = this.#copies.get(sql);
    if (cachedCopies !== undefined) return cachedCopies;
    this.#rememberedChars += sql.length;
    if (this.#rememberedChars > REMEMBERED_CHARS_MAX) {
      this.#copies.clear();
      this.#rememberedChars = sql.length;
    }
    const copies = this.#analyse(sql, () => literalText);
    this.#copies.set(sql, copies);
    return copies;
  }

  /** Computes a statement's number of copies. `textsIn` supplies the texts that are known for its tokens. */
  #analyse(sql: string, textsIn: (tokens: Tokens) => TextOf): number {
    try {
      const tokens = tokenize(sql);
      while (tokens.at(-1)?.text === ";") tokens.pop();
      return copiesOfWrite(tokens, this.#find, textsIn(tokens));
    } catch {
      return Infinity; // The statement is invalid. Its error is reported when the separate process runs it.
    }
  }
}

export function sizeOf({ sql, params }: Statement): number {
  return Object.values(params).reduce((sum: number, value) => sum + sizeOfValue(value), sql.length);
}

/** Returns a function that gives the text of a string literal, or of the value that is bound to a parameter. */
function textsOf(tokens: Tokens, { params }: Statement): TextOf {
  const { numberOf } = numberParameters(tokens);
  const values = params as Readonly<Record<number | string, SqlValue>>;
  return (token) => {
    const number = token && numberOf.get(token);
    if (token === undefined || number === undefined) return literalText(token);
    // A list is indexed by the parameter's number, and an object by its name without the prefix, such as the colon.
    const value = values[Array.isArray(params) ? number - 1 : token.text.slice(1)];
    return typeof value === "string" ? value : undefined;
  };
}

function copiesOfWrite(tokens: Tokens, find: FindTarget, textOf: TextOf): number {
  if (isWord(tokens[0], "WITH")) return Infinity;
  const afterTableName = tokens.slice(targetOf(tokens, find).nameAt + 1);
  // A subquery or a FROM clause has no bounded cost. The FROM in `a IS DISTINCT FROM b` is only an operator.
  const readsOtherRows = (token: Token, at: number): boolean =>
    isWord(token, "SELECT") || (isWord(token, "FROM") && !isWord(afterTableName[at - 1], "DISTINCT"));
  if (afterTableName.some(readsOtherRows)) return Infinity;
  const copiesWithinLimit = (part: Tokens): number => {
    const copies = copiesOf(part, textOf);
    return copies > COPIES_MAX ? Infinity : copies;
  };
  if (!isWord(tokens[0], "INSERT", "REPLACE")) {
    const copies = copiesWithinLimit(afterTableName); // This must run before `seeksOf`, because it also limits the nesting depth.
    return copies === Infinity || seeksOf(afterTableName.slice(indexOfWord(afterTableName, "WHERE"))) > SEEKS_MAX
      ? Infinity
      : copies;
  }
  const body = afterTableName.slice(indexOfWord(afterTableName, "VALUES") + 1);
  const upsertAt = indexOfWord(body, "ON");
  const upsert = body.slice(upsertAt);
  if (upsert.filter((token) => isWord(token, "UPDATE")).length > UPSERTS_MAX) return Infinity;
  // The ON CONFLICT clause can copy each inserted value again, so the two numbers multiply.
  return copiesWithinLimit(body.slice(0, upsertAt)) * copiesWithinLimit(upsert);
}

/**
 * Estimates a condition's index lookups. An index on several columns is searched once for each combination of the
 * values in IN lists. SQLite also turns `a = 1 OR a = 2` into such a list.
 */
function seeksOf(condition: Tokens): number {
  return condition.reduce((seeks, token, at) => {
    if (isWord(token, "IN")) return seeks * Math.max(1, itemsOf(inside(condition, at + 1)).length);
    return isWord(token, "OR") ? seeks * 2 : seeks;
  }, 1);
}

/** Finds a keyword outside all parentheses. Returns the number of tokens if there is none. */
function indexOfWord(tokens: Tokens, word: string): number {
  const at = tokens.findIndex((token) => token.depth === 0 && isWord(token, word));
  return at === -1 ? tokens.length : at;
}
