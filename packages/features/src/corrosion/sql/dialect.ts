/**
 * Makes SQL queries behave as they do in Corrosion, Fly.io's replicated SQLite service, whose API Patina imitates. The
 * dialect adds Corrosion's bookkeeping tables and SQL functions, and accepts strings in double quotes. It runs in a
 * child process, which calls `open` for its connection, `start` for each query, and `line` to format each result row.
 */
import { must, Ranges, type SqlValue, type Statement } from "@patina/base";
import { typedCellsText } from "@patina/queries";
import type { Database } from "@patina/sqlite";
import {
  addJsonContains,
  assertReadStatement,
  bindable,
  DeclaredSchema,
  isWord,
  tokenize,
} from "@patina/database/threads";
import { shortId } from "../ids.ts";
import { REQUOTE, withSingleQuotes } from "./double-quotes.ts";

/**
 * Views that imitate Corrosion's replication tables. Uncloud, a client of Corrosion, compares them between hosts to
 * find out when a new host has caught up.
 */
const BOOKKEEPING = `
  CREATE TEMP VIEW crsql_db_versions AS
    SELECT patina_actor(origin) AS site_id, head AS db_version FROM _patina_origins WHERE head > 0;
  CREATE TEMP VIEW __corro_bookkeeping_gaps AS
    SELECT patina_actor(origin) AS actor_id, value ->> 0 AS start, value ->> 1 AS "end"
    FROM _patina_origins, json_each(patina_spans(gaps));
`;

let declared: DeclaredSchema | undefined;

/**
 * The database in which `requote` compiles statements, because SQLite does not compile writes to the real one's views.
 * `start` loads it, since a SQL function cannot query the connection that is calling it.
 */
let plainCopy: Database | undefined;

/** Rewrites a statement's double-quoted strings. The agent calls this through SQL for writes and subscriptions. */
function requote(sql: string): string {
  // Leave other statements alone, because some, such as PRAGMA, take effect as soon as they are compiled.
  if (!isWord(tokenize(sql)[0], "SELECT", "VALUES", "WITH", "INSERT", "REPLACE", "UPDATE", "DELETE")) return sql;
  return withSingleQuotes(must(plainCopy, "a copy of the schema"), sql);
}

export const corrosionDialect = {
  open(db: Database): void {
    addJsonContains(db);
    db.function("patina_actor", (origin: unknown) => Buffer.from(shortId(String(origin)), "hex"));
    db.function("patina_spans", (gaps: unknown) => JSON.stringify(Ranges.parse(String(gaps)).spans));
    db.function(REQUOTE, (sql: unknown) => requote(String(sql)));
    db.exec(BOOKKEEPING);
  },

  start(db: Database, clientSql: string, params: Statement["params"]): { columns: string[]; rows: Iterator<unknown> } {
    assertReadStatement(clientSql);
    declared ??= new DeclaredSchema(db);
    if (clientSql.includes(REQUOTE)) plainCopy = declared.plainCopy();
    const sql = withSingleQuotes(db, clientSql);
    const statement = declared.connectionFor({ sql, params }).prepare(sql).raw().safeIntegers();
    return {
      columns: statement.columns().map(({ name }) => name),
      rows: statement.iterate(...bindable({ sql, params: declared.parametersOf(sql).valuesOf(params, false) })),
    };
  },

  line: (number: number, cells: SqlValue[]): string => `{"row":[${number},${typedCellsText(cells)}]}\n`,
};
