/**
 * Recognizes writes whose cost for each row is certain: one table, no subquery, and only cheap expressions. They may begin in the agent's
 * own thread, where `WriteCounter` counts how many rows they visit and how large these are.
 */
import { sizeOfValue, type SqlValue, type Statement } from "@patina/base";
import { inside, itemsOf } from "./clauses.js";
import { COPIES_MAX, copiesOf, literalText, type TextOf } from "./cost.js";
import { numberParameters } from "./parameters.js";
import { isWord, type Token, tokenize } from "./tokens.js";
import { type FindTarget, targetOf } from "./write-statement.js";

type Tokens = readonly Token[];

/** Beyond any of these limits a transaction is not refused: it runs in a process. */
const STATEMENT_CHARS_MAX = 64 << 10;
/** Of all statements of a transaction that have to be compiled, or judged with their parameters. */
const TRANSACTION_CHARS_MAX = 256 << 10;
/** Lookups in an index. Those that find nothing visit no row, so only the text can bound them. */
const SEEKS_MAX = 10_000;
/** Clauses of one statement, each of which gets a counter. */
const UPSERTS_MAX = 8;
/** The copies that a transaction makes of its parameters, its text and stored values. */
export const COPIED_BYTES_MAX = 32 << 20;
/** Judgements that are remembered. Then all are forgotten. */
const REMEMBERED_CHARS_MAX = 1 << 20;

export class CheapWrites {
  readonly #find: FindTarget;
  /** By text, the copies for any parameters. */
  readonly #copies = new Map<string, number>();
  #rememberedChars = 0;

  constructor(find: FindTarget) {
    this.#find = find;
  }

  /** Whether the whole transaction may begin in this thread. */
  includes(statements: readonly Statement[]): boolean {
    const judged = new Set<string>();
    let [chars, bytes] = [0, 0];
    for (const statement of statements) {
      const { sql } = statement;
      if (!judged.has(sql)) chars += sql.length;
      if (sql.length > STATEMENT_CHARS_MAX || chars > TRANSACTION_CHARS_MAX) return false;
      if (this.#copiesByText(sql) !== Infinity) judged.add(sql);
      if ((bytes += this.copiesOf(statement) * sizeOf(statement)) > COPIED_BYTES_MAX) return false;
    }
    return true;
  }

  /** At most how many copies of a value the statement makes for one row. Infinity if its cost is not certain. */
  copiesOf(statement: Statement): number {
    const copies = this.#copiesByText(statement.sql);
    // A search is cheap if its pattern is short, which only the parameters may tell.
    return copies === Infinity ? this.#judge(statement.sql, (tokens) => textsOf(tokens, statement)) : copies;
  }

  #copiesByText(sql: string): number {
    const known = this.#copies.get(sql);
    if (known !== undefined) return known;
    if ((this.#rememberedChars += sql.length) > REMEMBERED_CHARS_MAX) {
      this.#copies.clear();
      this.#rememberedChars = sql.length;
    }
    const copies = this.#judge(sql, () => literalText);
    this.#copies.set(sql, copies);
    return copies;
  }

  #judge(sql: string, textsIn: (tokens: Tokens) => TextOf): number {
    try {
      const tokens = tokenize(sql);
      while (tokens.at(-1)?.text === ";") tokens.pop();
      return copiesOfWrite(tokens, this.#find, textsIn(tokens));
    } catch {
      return Infinity; // The statement is wrong. Where it runs, it gets its error in its turn.
    }
  }
}

export function sizeOf({ sql, params }: Statement): number {
  return Object.values(params).reduce((sum: number, value) => sum + sizeOfValue(value), sql.length);
}

function textsOf(tokens: Tokens, { params }: Statement): TextOf {
  const { numberOf } = numberParameters(tokens);
  const values = params as Readonly<Record<number | string, SqlValue>>;
  return (token) => {
    const number = token && numberOf.get(token);
    if (token === undefined || number === undefined) return literalText(token);
    const value = values[Array.isArray(params) ? number - 1 : token.text.slice(1)];
    return typeof value === "string" ? value : undefined;
  };
}

function copiesOfWrite(tokens: Tokens, find: FindTarget, textOf: TextOf): number {
  if (isWord(tokens[0], "WITH")) return Infinity;
  const rest = tokens.slice(targetOf(tokens, find).nameAt + 1);
  const readsMore = (token: Token, at: number): boolean =>
    isWord(token, "SELECT") || (isWord(token, "FROM") && !isWord(rest[at - 1], "DISTINCT"));
  if (rest.some(readsMore)) return Infinity;
  const bounded = (part: Tokens): number => {
    const copies = copiesOf(part, textOf);
    return copies > COPIES_MAX ? Infinity : copies;
  };
  if (!isWord(tokens[0], "INSERT", "REPLACE")) {
    const copies = bounded(rest); // First, since it also limits the depth of the lists.
    return copies === Infinity || seeksOf(rest.slice(indexOfWord(rest, "WHERE"))) > SEEKS_MAX ? Infinity : copies;
  }
  const body = rest.slice(indexOfWord(rest, "VALUES") + 1);
  const upsertAt = indexOfWord(body, "ON");
  const upsert = body.slice(upsertAt);
  if (upsert.filter((token) => isWord(token, "UPDATE")).length > UPSERTS_MAX) return Infinity;
  return bounded(body.slice(0, upsertAt)) * bounded(upsert);
}

/** An index of several columns is searched for each combination of their values. SQLite makes a list of `a = 1 OR a = 2`, too. */
function seeksOf(condition: Tokens): number {
  return condition.reduce((seeks, token, at) => {
    if (isWord(token, "IN")) return seeks * Math.max(1, itemsOf(inside(condition, at + 1)).length);
    return isWord(token, "OR") ? seeks * 2 : seeks;
  }, 1);
}

/** Outside of parentheses. The end if the word is not there. */
function indexOfWord(tokens: Tokens, word: string): number {
  const at = tokens.findIndex((token) => token.depth === 0 && isWord(token, word));
  return at === -1 ? tokens.length : at;
}
