/**
 * Runs the statements with which `IncrementalUpdater` rereads a part of a live query (a SQL subscription), such as
 * `SELECT … WHERE (app = @p1) AND id = @k0`. It binds the query's own parameters (`@p1`, …) and the values of one key
 * (`@k0`, …), caches the compiled statements, and limits how much one update may read.
 */
import { sizeOfValue, type SqlValue } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { tooLarge } from "../limits.ts";
import { keyValues } from "../value-text.ts";

/**
 * The most that one update may read, for example when a changed row joins with many others. Beyond this, the query runs
 * in full in a child process.
 */
const READ_BYTES_MAX = 16 << 20;

export class KeyReader {
  readonly #db: Database;
  readonly #throwIfLate: () => void;
  readonly #statements = new Map<string, PreparedStatement>();
  /** The key's parameters are overwritten for each statement. */
  readonly #parameters: Record<string, SqlValue>;
  #readBytes = 0;

  constructor(db: Database, queryParameters: Readonly<Record<string, SqlValue>>, throwIfLate: () => void) {
    this.#db = db;
    this.#parameters = { ...queryParameters };
    this.#throwIfLate = throwIfLate;
  }

  beginUpdate(): void {
    this.#readBytes = 0;
  }

  read(sql: string, key: string): SqlValue[][] {
    this.#throwIfLate();
    const statement = this.#statements.get(sql) ?? this.#compile(sql);
    for (const [i, value] of keyValues(key).entries()) this.#parameters[`k${i}`] = value;
    const rows: SqlValue[][] = [];
    for (const row of statement.iterate(this.#parameters) as IterableIterator<SqlValue[]>) {
      for (const cell of row) this.#readBytes += sizeOfValue(cell);
      if (this.#readBytes > READ_BYTES_MAX) throw tooLarge(READ_BYTES_MAX, "bytes");
      rows.push(row);
    }
    return rows;
  }

  #compile(sql: string): PreparedStatement {
    const statement = this.#db.prepare(sql).raw().safeIntegers();
    this.#statements.set(sql, statement);
    return statement;
  }
}
