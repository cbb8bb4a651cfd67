/**
 * Queries of PostgreSQL's clients. This runs in a reader process. A client learns the types of the columns before any row, while in SQLite
 * only values have types, so the first rows are read ahead to choose them.
 */
import type { SqlValue, Statement } from "@patina/base";
import { assertReadStatement, bindable, nameOf, tokenize } from "@patina/store/threads";
import type { ColumnDefinition, Database } from "@patina/sqlite";
import { BOOL, BYTEA, type ColumnType, declaredType, FLOAT8, INT8, TEXT, TIMESTAMP } from "../column-types.js";
import { BOOLEAN_COLUMN, CATALOG } from "./catalog.js";
import { addFunctions } from "./functions.js";
import { translate } from "./translate.js";

const SAMPLE_ROWS_MAX = 1000;
const SAMPLE_BYTES_MAX = 4 << 20;

export const postgresDialect = {
  open(db: Database): void {
    addFunctions(db);
    db.exec(CATALOG);
  },

  translate,

  start(
    db: Database,
    given: string,
    params: Statement["params"],
  ): { columns: string[]; types: string[]; rows: Iterator<unknown> } {
    const sql = translate(given);
    assertReadStatement(sql);
    const statement = db.prepare(sql).raw().safeIntegers();
    const columns = statement.columns();
    const { sample, rows } = readAhead(
      statement.iterate(...bindable({ sql, params: withBooleans(db, sql, params) })) as Iterator<SqlValue[]>,
    );
    const types = columns.map(
      (column, i) =>
        typeOf(
          column,
          sample.map((row) => row[i] ?? null),
        ).name,
    );
    return { columns: columns.map(({ name }) => (given.includes(`"${name}"`) ? name : shortName(name))), types, rows };
  },

  line: (_: number, cells: SqlValue[]): string =>
    `${JSON.stringify(cells.map((cell) => (cell === null ? null : textOf(cell))))}\n`,
};

/** Drivers send `true` as text without a type. It means 1 only where it is compared with a column that is declared boolean. */
function withBooleans(db: Database, sql: string, params: Statement["params"]): SqlValue[] {
  return Object.values(params).map((value, i) => {
    if (value !== "true" && value !== "false") return value;
    const tokens = tokenize(sql).filter(({ text }) => !"=!<>".includes(text));
    const column = nameOf(tokens[tokens.findIndex(({ text }) => text === `?${i + 1}`) - 1]) ?? "";
    const named = new Set(tokens.map((token) => nameOf(token)?.toLowerCase()));
    const tables = db.prepare("SELECT lower(relname) FROM patina_columns WHERE name = ? COLLATE NOCASE AND type = ?");
    const isBoolean = tables
      .pluck()
      .all(column, BOOL.oid)
      .some((table) => named.has(String(table)));
    return isBoolean ? BigInt(value === "true") : value;
  });
}

/** An error waits until its row is asked for: a statement is described with nulls for its parameters, and may fail only for those. */
function readAhead(source: Iterator<SqlValue[]>): { sample: SqlValue[][]; rows: Iterator<unknown> } {
  const sample: SqlValue[][] = [];
  let rest = (): IteratorResult<unknown> => source.next();
  try {
    for (let bytes = 0; sample.length < SAMPLE_ROWS_MAX && bytes < SAMPLE_BYTES_MAX;) {
      const row = source.next();
      if (row.done === true) break;
      sample.push(row.value);
      for (const cell of row.value) bytes += typeof cell === "string" || cell instanceof Uint8Array ? cell.length : 8;
    }
  } catch (thrown) {
    rest = () => {
      throw thrown;
    };
  }
  let at = 0;
  const next = (): IteratorResult<unknown> => (at < sample.length ? { value: sample[at++] } : rest());
  return { sample, rows: { next, return: () => source.return?.() ?? { done: true, value: undefined } } };
}

function typeOf(column: ColumnDefinition, cells: readonly SqlValue[]): ColumnType {
  const values = cells.filter((cell) => cell !== null);
  const fits = ({ form }: ColumnType): boolean => values.every((value) => form.test(textOf(value)));
  // Grafana takes the column of this name for its time axis.
  if (column.name === "time" && values.length > 0 && fits(TIMESTAMP)) return TIMESTAMP;
  const declared = declaredType(column.type ?? "") ?? (BOOLEAN_COLUMN.test(column.name) ? BOOL : undefined);
  if (declared !== undefined && fits(declared)) return declared;
  if (values.length === 0) return typeOfCall(column.name);
  if (values.every((value) => typeof value === "bigint")) return INT8;
  if (values.every((value) => typeof value === "bigint" || typeof value === "number")) return FLOAT8;
  return values.every((value) => value instanceof Uint8Array) ? BYTEA : TEXT;
}

/** For an expression without a value or an alias, whose text SQLite takes for its name. */
function typeOfCall(text: string): ColumnType {
  if (/^(count|length)\([^()]*\)$/i.test(text)) return INT8;
  if (/^(avg|total)\([^()]*\)$/i.test(text)) return FLOAT8;
  return declaredType(/^CAST\(.* AS (\w+)\)$/is.exec(text)?.[1] ?? "") ?? TEXT;
}

function textOf(value: NonNullable<SqlValue>): string {
  return value instanceof Uint8Array ? `\\x${Buffer.from(value).toString("hex")}` : String(value);
}

/** PostgreSQL names an expression after its function or its column, where SQLite takes the whole text. */
function shortName(name: string): string {
  if (name === "datetime('now')") return "now";
  const inner = /^CAST\((?:\w+\.)?(.*) AS \w+\)$/is.exec(name)?.[1] ?? name;
  return /^(\w+)\(.*\)$/s.exec(inner)?.[1]?.toLowerCase() ?? (/^\d|[(?']/.test(inner) ? "?column?" : inner);
}
