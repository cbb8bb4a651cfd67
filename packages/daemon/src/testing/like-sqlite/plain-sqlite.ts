/** The side of the comparison that is right by definition: SQLite with the declared schema, and nothing of Patina's. */
import { messageOf, type SqlValue } from "@patina/base";
import { quoteName } from "@patina/database";
import { addJsonContains } from "@patina/database/threads";
import { Database } from "@patina/sqlite";
import type { Request } from "./request.ts";

export type Rows = readonly (readonly SqlValue[])[];

/** What a request gave, or the text of its error. */
export type Outcome<T> = { readonly value: T; readonly error?: undefined } | { readonly error: string };

/** Sets `last_insert_rowid()` and `changes()` to 0, as on a new connection. */
const RESET_COUNTERS = "REPLACE INTO fresh_counters VALUES (0); DELETE FROM fresh_counters WHERE id = 1";

export class PlainSqlite {
  readonly db: Database = new Database(":memory:").defaultSafeIntegers();
  readonly tables: readonly string[];

  constructor(schemaSql: string) {
    addJsonContains(this.db);
    this.db.exec(schemaSql).exec("CREATE TEMP TABLE fresh_counters (id INTEGER PRIMARY KEY)");
    this.tables = this.db.prepare<[], string>("SELECT name FROM sqlite_schema WHERE type = 'table'").pluck().all();
  }

  /** Runs the statements, and returns their counts of rows. The transaction stays open until `end`. */
  begin(requests: readonly Request[]): Outcome<number[]> {
    this.db.exec(`BEGIN; ${RESET_COUNTERS}`);
    return attempt(() => requests.map(({ sql, bound }) => this.db.prepare(sql).run(...bound).changes));
  }

  end(isCommitted: boolean): void {
    if (this.db.inTransaction) this.db.exec(isCommitted ? "COMMIT" : "ROLLBACK");
  }

  query({ sql, bound }: Request): Outcome<{ columns: string[]; rows: Rows }> {
    this.db.exec(RESET_COUNTERS);
    return attempt(() => {
      const statement = this.db.prepare<unknown[], SqlValue[]>(sql).raw();
      return { columns: statement.columns().map(({ name }) => name), rows: statement.all(...bound) };
    });
  }

  rowsOf(table: string): Rows {
    return this.db
      .prepare<[], SqlValue[]>(`SELECT * FROM ${quoteName(table)}`)
      .raw()
      .all();
  }
}

function attempt<T>(work: () => T): Outcome<T> {
  try {
    return { value: work() };
  } catch (thrown) {
    return { error: messageOf(thrown) };
  }
}
