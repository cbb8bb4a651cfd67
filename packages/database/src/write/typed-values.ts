/**
 * Validates and converts the values in a user's SQL according to their columns' types. This must happen before
 * SQLite's own conversion, after which a trigger could no longer tell 007 from 7. A statement is therefore rewritten
 * to pass each value that SQLite could alter through a function:
 *
 *   UPDATE t SET n = ?   →   UPDATE t SET n = _patina_value(0, ?)
 *
 * A SELECT is never edited, because its other clauses could then see the converted value, and select other rows. Its
 * results are checked instead:
 *
 *   INSERT INTO t (n) SELECT _patina_result(0, c0) FROM (WITH _patina_source (c0) AS MATERIALIZED (SELECT …) …)
 */
import { must, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { type Assignment, assignmentsOf, type SourceQuery } from "../sql/assignments.ts";
import { tokensInParentheses } from "../sql/clauses.ts";
import type { Sink } from "../sql/parameter-flow.ts";
import { foldName, isWord, type Token, tokenize } from "../sql/tokens.ts";
import { convertToColumnType, type TypedColumn } from "../tables/column-value.ts";
import type { Table } from "../tables/layout.ts";

/** The SQL function that wraps a lone parameter. It checks and converts a value of any type. */
const VALUE = "_patina_value";
/** The function that wraps computed values. It checks only text, and leaves numbers as SQL has computed them. */
const RESULT = "_patina_result";
/** The name of a query whose results are checked. */
const SOURCE = "_patina_source";

const NUMERIC_DATE_FORMAT = /^'(%[defGgHIjJklmMsSuUVwWY])+'$/;

type Tokens = readonly Token[];

export class TypedStatements {
  /** The functions' first argument is an index of this list. It has each column of the schema once at most. */
  readonly #columns: TypedColumn[] = [];

  constructor(db: Database) {
    const convert = (index: unknown, value: unknown): SqlValue =>
      convertToColumnType(must(this.#columns[Number(index)], "a column"), value as SqlValue);
    db.function(VALUE, { safeIntegers: true }, convert);
    db.function(RESULT, { safeIntegers: true }, (index, value) =>
      typeof value === "string" ? convert(index, value) : value,
    );
  }

  /** Returns the statement with a check around each expression that needs one. */
  rewrite(sql: string, table: Table): string {
    const assignments = assignmentsOf(tokenize(sql), () => table.insertColumns);
    let rewritten = "";
    let copiedUpTo = 0;
    // All assignments of one query form a group, and any other assignment is a group by itself.
    for (const group of Map.groupBy(assignments, (it) => it.source?.query ?? it).values()) {
      const query = group[0]?.source?.query;
      const tokens = query?.tokens ?? group[0]?.expression ?? [];
      const start = tokens[0]?.start ?? copiedUpTo;
      const end = tokens.at(-1)?.end ?? copiedUpTo;
      const text = sql.slice(start, end);
      const checked = query ? this.#checkedQuery(text, query, group, table) : this.#checked(text, group, table);
      if (checked === text) continue;
      rewritten += `${sql.slice(copiedUpTo, start)} ${checked} `;
      copiedUpTo = end;
    }
    return rewritten + sql.slice(copiedUpTo);
  }

  #checkedQuery(text: string, query: SourceQuery, assignments: readonly Assignment[], table: Table): string {
    const byPosition = Map.groupBy(assignments, ({ source }) => `c${source?.position}`);
    const names = [...byPosition.keys()].join();
    const results = [...byPosition].map(([name, ofColumn]) => this.#checked(name, ofColumn, table)).join();
    if (results === names) return text;
    // MATERIALIZED keeps SQLite from checking rows that the query goes on to discard. An upsert needs the WHERE.
    const rows = query.isOneRow ? `SELECT * FROM (${text}) LIMIT 1` : text;
    return `SELECT ${results} FROM (WITH ${SOURCE} (${names}) AS MATERIALIZED (${rows}) SELECT * FROM ${SOURCE}) WHERE 1`;
  }

  /** Wraps `text`, which yields the values of these assignments to one column, in a check if they need one. */
  #checked(text: string, assignments: readonly Assignment[], table: Table): string {
    const column = table.typed.get(foldName(assignments[0]?.column ?? ""));
    const expressions = assignments.map(({ expression }) => expression);
    const check = column && checkOf(column, expressions);
    if (column === undefined || check === undefined) return text;
    if (!this.#columns.includes(column)) this.#columns.push(column);
    return `${check}(${this.#columns.indexOf(column)}, ${text})`;
  }
}

/** Returns the SQL function that checks the expressions, or undefined if the column could not alter a user's value. */
function checkOf({ kind }: TypedColumn, expressions: readonly Tokens[]): string | undefined {
  if (kind === "any" || kind === "blob") return undefined;
  const isParameter = ([token, ...more]: Tokens): boolean => more.length === 0 && token?.kind === "parameter";
  const isPlainLiteral = ([token, ...more]: Tokens): boolean =>
    more.length === 0 && (token?.kind === "string" || isWord(token, "NULL") || /^\d+$/.test(token?.text ?? ""));
  if (expressions.some(isParameter) && expressions.every((it) => isParameter(it) || isPlainLiteral(it))) return VALUE;
  return kind !== "text" && expressions.some(hasUserValue) ? RESULT : undefined;
}

/** A call such as `strftime('%m', at)` does not count. Its "05" is a number, whose leading zero nobody wants to keep. */
function hasUserValue(expression: Tokens): boolean {
  for (let at = 0; at < expression.length; at++) {
    const token = expression[at];
    if (token?.kind === "parameter" || token?.kind === "string") return true;
    const isNumericDate = isWord(token, "STRFTIME") && NUMERIC_DATE_FORMAT.test(expression[at + 2]?.text ?? "");
    if (isNumericDate) at += tokensInParentheses(expression, at + 1).length + 1;
  }
  return false;
}

/** Says for each assigned expression, by its first token, whether its column would tell 2.0 from 2. */
export function sinksOfAssignments(table: Table, tokens: Tokens): Map<Token | undefined, Sink> {
  const blobKeys = table.key.filter((_, at) => table.keyAffinities[at] === "blob").map(foldName);
  const sinkOf = (name: string): Sink =>
    blobKeys.includes(name) || table.typed.get(name)?.kind === "text" ? "text" : "number";
  const assignments = assignmentsOf(tokens, () => table.insertColumns);
  return new Map(assignments.map(({ start, column }) => [start, sinkOf(foldName(column))]));
}
