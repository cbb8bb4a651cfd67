/**
 * Recognizes writes by key: an INSERT of VALUES, and an UPDATE or DELETE whose WHERE gives every column of the key, all with cheap
 * expressions. Their cost does not depend on the size of any table, so they may run in the agent's own thread.
 */
import { sizeOfValue, type Statement } from "@patina/base";
import { conjunctsOf, itemsOf } from "./clauses.js";
import { canGrow, COPIES_MAX, copiesOf } from "./cost.js";
import { foldName, isWord, nameOf, type Token, tokenize } from "./tokens.js";
import { targetOf, type WriteTarget } from "./write-statement.js";

type Tokens = readonly Token[];
type FindTable = (name: string) => (WriteTarget & { readonly key: readonly string[] }) | undefined;

/** Beyond any of these limits a transaction is not refused: it runs in a process, like one that is not by key. */
const STATEMENT_CHARS_MAX = 64 << 10;
/** Of all different statements of a transaction, which have to be compiled. */
const TRANSACTION_CHARS_MAX = 256 << 10;
const KEYS_MAX = 1000;
/** The copies that a transaction makes of its parameters and its text. */
const COPIED_BYTES_MAX = 32 << 20;
/** Judgements that are remembered. Then all are forgotten. */
const REMEMBERED_CHARS_MAX = 1 << 20;

interface Cost {
  /** The copies that it makes of each value that it is given. */
  readonly copies: number;
  /** How many times longer it can make a stored value. */
  readonly growth: number;
}

const UNBOUNDED: Cost = { copies: Infinity, growth: Infinity };

export class WritesByKey {
  readonly #find: FindTable;
  readonly #costs = new Map<string, Cost>();
  #rememberedChars = 0;

  constructor(find: FindTable) {
    this.#find = find;
  }

  /** Whether the whole transaction is by key. One statement may build on the values of another, so their growths multiply. */
  includes(statements: readonly Statement[]): boolean {
    const texts = new Set<string>();
    let [chars, bytes, growth] = [0, 0, 1];
    for (const statement of statements) {
      const { sql } = statement;
      if (!texts.has(sql)) chars += sql.length;
      texts.add(sql);
      if (sql.length > STATEMENT_CHARS_MAX || chars > TRANSACTION_CHARS_MAX) return false;
      const cost = this.#costOf(sql);
      bytes += cost.copies * sizeOf(statement);
      growth *= cost.growth;
      if (growth > COPIES_MAX || bytes * growth > COPIED_BYTES_MAX) return false;
    }
    return true;
  }

  #costOf(sql: string): Cost {
    const known = this.#costs.get(sql);
    if (known !== undefined) return known;
    if ((this.#rememberedChars += sql.length) > REMEMBERED_CHARS_MAX) {
      this.#costs.clear();
      this.#rememberedChars = sql.length;
    }
    let cost = UNBOUNDED;
    try {
      cost = costOf(tokenize(sql), this.#find);
    } catch {
      // The statement is wrong. Where it runs, it gets its error in its turn.
    }
    this.#costs.set(sql, cost);
    return cost;
  }
}

function sizeOf({ sql, params }: Statement): number {
  return Object.values(params).reduce((sum: number, value) => sum + sizeOfValue(value), sql.length);
}

function costOf(tokens: Token[], find: FindTable): Cost {
  while (tokens.at(-1)?.text === ";") tokens.pop();
  if (isWord(tokens[0], "WITH")) return UNBOUNDED;
  const { target, nameAt } = targetOf(tokens, find);
  const rest = tokens.slice(nameAt + 1);
  const readsMore = (token: Token, at: number): boolean =>
    isWord(token, "SELECT", "INDEXED") || (isWord(token, "FROM") && !isWord(rest[at - 1], "DISTINCT"));
  if (rest.some(readsMore)) return UNBOUNDED;
  return isWord(tokens[0], "INSERT", "REPLACE") ? costOfInsert(rest) : costOfChange(rest, target.key);
}

function costOfInsert(tokens: Tokens): Cost {
  const body = tokens.slice(indexOfWord(tokens, "VALUES") + 1);
  const upsertAt = indexOfWord(body, "ON");
  const [values, upsert] = [body.slice(0, upsertAt), body.slice(upsertAt)];
  const [ofValues, ofUpsert] = [copiesOf(values), copiesOf(upsert)];
  if (Math.max(ofValues, ofUpsert) > COPIES_MAX) return UNBOUNDED;
  // Every row may have the same key, and repeat the update with the values that it is given.
  const rows = itemsOf(values).length;
  const isGiven = upsert.some(({ kind }) => kind === "parameter" || kind === "string" || kind === "blob");
  return { copies: ofValues * ofUpsert * (isGiven ? rows : 1), growth: canGrow(upsert) ? ofUpsert ** rows : 1 };
}

function costOfChange(tokens: Tokens, key: readonly string[]): Cost {
  const copies = copiesOf(tokens);
  if (copies > COPIES_MAX) return UNBOUNDED;
  const conditions = conjunctsOf(tokens.slice(indexOfWord(tokens, "WHERE") + 1));
  const valuesOf = (column: string): number =>
    conditions.reduce((least, condition) => Math.min(least, valuesIn(condition, column)), Infinity);
  const rows = key.reduce((product, column) => product * valuesOf(column), 1);
  return rows <= KEYS_MAX ? { copies: copies * rows, growth: canGrow(tokens) ? copies : 1 } : UNBOUNDED;
}

/** The number of values to which `column = 1` or `column IN (1, 2)` holds the column. Infinity for any other condition. */
function valuesIn(condition: Tokens, column: string): number {
  const [name, operator, ...rest] = condition[1]?.text === "." ? condition.slice(2) : condition;
  if (name?.kind === "string" || foldName(nameOf(name) ?? "") !== foldName(column)) return Infinity;
  if (operator?.text === "=") return isConstant(rest[0]?.text === "=" ? rest.slice(1) : rest) ? 1 : Infinity;
  const items = itemsOf(rest.slice(1, -1));
  return isWord(operator, "IN") && items.length > 0 && items.every(isConstant) ? items.length : Infinity;
}

function isConstant(tokens: Tokens): boolean {
  const [only, more] = tokens[0]?.text === "-" ? tokens.slice(1) : tokens;
  return more === undefined && ["parameter", "string", "number", "blob"].includes(only?.kind ?? "");
}

/** Outside of parentheses. The end if the word is not there. */
function indexOfWord(tokens: Tokens, word: string): number {
  const at = tokens.findIndex((token) => token.depth === 0 && isWord(token, word));
  return at === -1 ? tokens.length : at;
}
