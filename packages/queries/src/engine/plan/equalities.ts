/**
 * Finds the _equalities_ in the WHERE clause of a live query (a SQL subscription): conditions such as `app = ?` and
 * `state IN ('a', 'b')`. Each allowed combination of values becomes a text key, a _bucket_, by which `QueryIndex` finds
 * the queries that a changed row may affect. A false match is harmless, because the query's own SQL then decides. A
 * missed match would lose a change, so values are compared more loosely here than in SQLite.
 *
 * For example, `app = 'Shop' AND state IN ('a', 'b')` has the two buckets (shop, a) and (shop, b).
 */
import type { SqlValue } from "@patina/base";
import { tokensInParentheses, isWord, splitAtCommas, type Token } from "@patina/database/threads";
import { columnOf, type Source, type SourceColumn, type Tokens } from "./select-parts.ts";

/** A row can match the query only if its values in `columns`, passed to `bucketOf`, give one of `buckets`. */
export interface Equalities {
  readonly columns: readonly string[];
  readonly buckets: readonly string[];
}

/** The value of a literal or a parameter; undefined for any other token. */
export type ConstantOf = (token: Token | undefined) => SqlValue | undefined;

/** The most buckets per query and table. A condition that would produce more is not used for the index. */
const BUCKETS_MAX = 1000;
const INTEGER = /^-?\d{1,19}$/;

/**
 * Returns the same text for values that are equal under any of SQLite's collations, and for an integer and its digits
 * as text.
 */
export function bucketOf(values: readonly SqlValue[]): string {
  return values.map((value) => `${looseText(value)}\0`).join("");
}

function looseText(value: SqlValue): string {
  if (value === null) return "";
  if (value instanceof Uint8Array) return Buffer.from(value).toString("hex");
  if (typeof value !== "string") return String(Number(value));
  // SQLite's collations can ignore case, trailing spaces, and anything after a NUL character.
  const text = (value.split("\0", 1)[0] ?? "").trimEnd();
  return INTEGER.test(text) ? String(Number(text)) : text.toLowerCase();
}

/**
 * Returns the equalities on one table of the query, or undefined if it has none. `conjuncts` are the conditions that
 * AND joins.
 */
export function equalitiesOf(
  source: Source,
  conjuncts: readonly Tokens[],
  sources: readonly Source[],
  constantOf: ConstantOf,
): Equalities | undefined {
  const valuesByColumn = new Map<string, SqlValue[]>();
  for (const { expression, allowed } of conjuncts.flatMap(interpretationsOf)) {
    const found = columnOf(expression, sources);
    if (found?.source !== source) continue;
    const values = allowed.map((item) => (item.length === 1 ? constantOf(item[0]) : undefined));
    if (values.every((value) => keepsBucketWhenConverted(value, found))) valuesByColumn.set(found.column.name, values);
  }
  return combineValues(valuesByColumn);
}

/** Builds a bucket for every combination of the columns' allowed values, with the columns in alphabetical order. */
function combineValues(valuesByColumn: ReadonlyMap<string, SqlValue[]>): Equalities | undefined {
  const columns: string[] = [];
  let buckets = [bucketOf([])];
  for (const [column, values] of [...valuesByColumn].sort(([a], [b]) => (a < b ? -1 : 1))) {
    if (buckets.length * values.length > BUCKETS_MAX) continue;
    columns.push(column);
    buckets = buckets.flatMap((prefix) => values.map((value) => prefix + bucketOf([value])));
  }
  return columns.length === 0 ? undefined : { columns, buckets: [...new Set(buckets)] };
}

/**
 * Returns the ways to interpret a condition as an expression and its allowed values. For `a = b`, either side may be
 * the column.
 */
function interpretationsOf(tokens: Tokens): { expression: Tokens; allowed: Tokens[] }[] {
  const operatorAt = tokens.findIndex((token) => token.text === "=" || isWord(token, "IN"));
  if (operatorAt === -1) return [];
  const operatorLength = tokens[operatorAt + 1]?.text === "=" ? 2 : 1; // `==` consists of two tokens.
  const left = tokens.slice(0, operatorAt);
  const right = tokens.slice(operatorAt + operatorLength);
  if (tokens[operatorAt]?.text === "=") {
    return [
      { expression: left, allowed: [right] },
      { expression: right, allowed: [left] },
    ];
  }
  // For IN, the right side must consist of one list and its two parentheses.
  const list = tokensInParentheses(right, 0);
  return list.length === right.length - 2 ? [{ expression: left, allowed: splitAtCommas(list) }] : [];
}

/**
 * Whether a constant keeps its bucket when SQLite converts it to the column's affinity. Of the values that SQLite
 * converts, only integers are certain to. For example, the text '1.50' equals the number 1.5 in a numeric column.
 */
function keepsBucketWhenConverted(value: SqlValue | undefined, { column }: SourceColumn): value is SqlValue {
  if (typeof value === "number") return column.affinity !== "text";
  if (typeof value !== "string") return value !== undefined;
  // Text is safe if its column does not convert it, if it is an integer, or if it does not even begin like a number.
  return column.affinity === "text" || INTEGER.test(value) || !/^\s*[-+.\d]/.test(value);
}
