/**
 * Runs the queries of PostgreSQL clients, inside one of the agent's query processes. The process calls:
 *
 * 1. `open`, once, to install PostgreSQL's functions and catalogs on its SQLite connection.
 * 2. `translate`, to get the names in a query, so that it can check whether the query reads secrets.
 * 3. `start`, to compile the query into SQLite's SQL and run it. Each cell is the text that PostgreSQL would send.
 * 4. `line`, to encode each row.
 */
import { must, type SqlValue, type Statement } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { assertReadStatement, DeclaredSchema, quoteName } from "@patina/database/threads";
import { wireTypeOf } from "../column-types.ts";
import type { Column } from "../compiler/scope.ts";
import { compileStatement } from "../compiler/statement.ts";
import { sqlStateError, unsupported } from "../refusals.ts";
import { unpacked } from "../request.ts";
import { type Token, tokensOf } from "../syntax/tokens.ts";
import { parameterOf } from "../values/parameters.ts";
import { oidOf, typeWithOid } from "../values/sql-types.ts";
import { fromText, toText } from "../values/text-forms.ts";
import { addAggregates } from "./aggregates.ts";
import { CATALOG, readsEmptyCatalog } from "./catalog.ts";
import { addFunctions } from "./functions.ts";
import { Schema } from "./schema.ts";

/** The type ids (oids) with which a client leaves a parameter's type unspecified. */
const UNTYPED = [0, 705];

/** SQLite's error messages for queries that PostgreSQL would reject too. */
const MISTAKE = /^(misuse of|aggregate functions are not allowed|no such (table|window))|syntax error$/;

export class PostgresDialect {
  #schema: Schema | undefined;
  #declared: DeclaredSchema | undefined;

  open(db: Database): void {
    const schema = new Schema(db);
    this.#schema = schema;
    this.#declared = new DeclaredSchema(db, { addFunctions: addAllFunctions, isTranslated: true });
    addAllFunctions(db);
    // The catalogs call `patina_type` to get the type id of the column at a given position in a table.
    db.function("patina_type", { safeIntegers: true }, (table: string, place: bigint) => {
      return BigInt(wireTypeOf(schema.cached(table)?.columns[Number(place)]?.type ?? "any").oid);
    });
    db.exec(CATALOG);
  }

  /**
   * Lists a query's words as quoted names: `SELECT * FROM machines` gives `"select" "from" "machines"`. The process
   * searches this text to see whether the query reads secrets. It cannot search the original query, because it reads
   * SQL by SQLite's rules, and PostgreSQL has other rules for where strings and comments end.
   */
  translate(sql: string): string {
    let names = "";
    let before: Token | undefined;
    for (const token of tokensOf(sql)) {
      // A string can serve as a name, so keep strings too. The exception is a string after `=`, which is always a
      // value.
      const isValue = token.kind === "string" && before?.kind === "symbol" && before.value === "=";
      if (token.kind !== "symbol" && !isValue) names += `${quoteName(token.value)} `;
      before = token;
    }
    return names;
  }

  /** Compiles a query and starts it. `params` holds the parameters' type ids and values, in packed form. */
  start(
    db: Database,
    text: string,
    params: Statement["params"],
  ): { columns: string[]; types: string[]; rows: Iterator<unknown> } {
    const schema = must(this.#schema, "an open database");
    const { oids, values } = unpacked(params);
    const { sql, columns, parameters } = compileForSqlite(db, schema, text, oids);
    const statement = prepared(must(this.#declared, "an open database"), sql).raw().safeIntegers();
    // A parameter without a declared type gets the one that the compiler has inferred.
    const resolvedOids = oids.map((oid, i) => (UNTYPED.includes(oid) ? oidOf(parameters[i] ?? "text") : oid));
    const heading = {
      columns: columns.map(({ name }) => name),
      types: columns.map(({ type }) => wireTypeOf(type).name),
    };
    // Without values, the client only wants the statement described. Each row then holds one parameter's type id.
    if (values === undefined) return { ...heading, rows: resolvedOids.map((oid) => [String(oid)]).values() };
    const bound = values.map(({ bytes, isBinary }, i) => [
      `p${i + 1}`,
      parameterOf(bytes, resolvedOids[i] ?? 0, isBinary),
    ]);
    return {
      ...heading,
      rows: formatRows(statement.iterate(Object.fromEntries(bound)) as Iterator<SqlValue[]>, columns),
    };
  }

  line(_: number, cells: SqlValue[]): string {
    return `${JSON.stringify(cells)}\n`;
  }
}

function addAllFunctions(db: Database): void {
  addFunctions(db);
  addAggregates(db);
}

/** Compiles a query into SQLite's SQL. `oids` are the type ids that the client has declared for the parameters. */
function compileForSqlite(db: Database, schema: Schema, text: string, oids: readonly number[]) {
  schema.refresh();
  // For `\d`, psql queries some catalogs in unsupported syntax. Those catalogs are empty here, so return no rows.
  const query = readsEmptyCatalog(text) ? "SELECT NULL WHERE false" : text;
  const compiled = compileStatement(
    query,
    oids.map((oid) => (UNTYPED.includes(oid) ? "unknown" : (typeWithOid(oid) ?? "text"))),
    { tableOf: (name) => schema.tableOf(name), now: nowIn(db) },
  );
  // The column catalogs call `patina_type`, which can read only cached tables. Load all tables into the cache first.
  if (/pg_attribute|_columns/i.test(compiled.sql)) schema.readAll();
  assertReadStatement(compiled.sql);
  return compiled;
}

/**
 * Prepares the compiled SQL. The compiler has already checked names and types, so a rejection by SQLite is reported as
 * an unsupported query, unless the error matches `MISTAKE`.
 */
function prepared(declared: DeclaredSchema, sql: string): PreparedStatement {
  try {
    return declared.connectionFor({ sql, params: [] }).prepare(sql);
  } catch (thrown) {
    const isRejected = thrown instanceof Error && "code" in thrown && thrown.code === "SQLITE_ERROR";
    if (!isRejected || MISTAKE.test(thrown.message)) throw thrown;
    throw unsupported(`a query that SQLite cannot run (${thrown.message})`, "Compute that part in a subquery in FROM.");
  }
}

/** Reads the time once for the whole query, because SQLite's own `now` advances between rows. */
function nowIn(db: Database): string {
  return String(fromText(String(db.prepare("SELECT datetime('now', 'subsec')").pluck().get()), "timestamptz"));
}

/**
 * Formats each row as text. The iterator is written by hand so that `return` always closes `rows`. A generator would
 * leave `rows` open if the caller stopped before the first row.
 */
function formatRows(rows: Iterator<SqlValue[]>, columns: readonly Column[]): Iterator<unknown> {
  return {
    next: () => {
      const row = rows.next();
      return row.done === true ? row : { value: columns.map((column, i) => cellText(row.value[i] ?? null, column)) };
    },
    return: () => rows.return?.() ?? { done: true, value: undefined },
  };
}

function cellText(value: SqlValue, column: Column): string | null {
  const text = value === null ? null : toText(value, column);
  if (text !== undefined) return text;
  const cause = `column ${column.name} has a value that is not a valid ${wireTypeOf(column.type).sqlName}`;
  throw sqlStateError("42804", cause, "Cast the column to text, or correct the row.");
}
