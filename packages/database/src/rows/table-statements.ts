/**
 * Builds the SQL statements that read and write one replicated table's rows by key. They are compiled on first use.
 *
 * Besides its key and its values, a stored row has a "clock": five internal columns that describe its last write. They
 * include the writer (`origin`), the writer's transaction number (`version`), and a hash of the row.
 */
import { must } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { CLOCK_COLUMNS, type Table } from "../tables/layout.ts";
import { SharedStatement } from "../sqlite/shared-statement.ts";
import { quoteName } from "../sql/tokens.ts";
import { keyEquals } from "./key-sql.ts";

/** UPDATE statements are cached by the columns that they set. Clients typically use only a few combinations. */
const UPDATES_CACHED_MAX = 64;

export class TableStatements {
  /** Takes the key. Returns the values, followed by the clock. */
  readonly read: SharedStatement;
  /** Takes an origin, a version and the key. Returns 1 if they wrote the row, and nothing if it has no clock. */
  readonly isWrittenBy: SharedStatement;
  /** Takes the key, the values and the clock. */
  readonly upsert: SharedStatement;
  /** Sets only a row's clock. Takes the clock and the key. */
  readonly stamp: SharedStatement;
  /** Takes the key. */
  readonly delete: SharedStatement;
  /** Takes the key in any spelling, and returns it as it is stored. */
  readonly readKey: SharedStatement;
  /** Takes the key's new spelling, and then the key. */
  readonly respell: SharedStatement;
  readonly #db: Database;
  readonly #table: Table;
  /** The cached UPDATE statements, keyed by the columns that they set, oldest first. */
  readonly #updates = new Map<string, PreparedStatement>();

  constructor(db: Database, table: Table) {
    this.#db = db;
    this.#table = table;
    const rows = quoteName(table.rowsTable);
    const values = table.values.map(({ column }) => quoteName(column));
    const key = table.key.map(quoteName);
    const where = keyEquals(table.key);
    const allColumns = [...key, ...values, ...CLOCK_COLUMNS];
    const updates = [...values, ...CLOCK_COLUMNS].map((name) => `${name} = excluded.${name}`).join(", ");
    const raw = (statement: PreparedStatement): PreparedStatement => statement.raw().safeIntegers(true);
    this.read = new SharedStatement(
      `SELECT ${[...values, ...CLOCK_COLUMNS].join(", ")} FROM ${rows} WHERE ${where}`,
      raw,
    );
    const [, , origin, version, hash] = CLOCK_COLUMNS;
    this.isWrittenBy = new SharedStatement(
      `SELECT ${origin} = ? AND ${version} = ? FROM ${rows} WHERE ${where} AND ${hash} IS NOT NULL`,
      (statement) => statement.pluck(),
    );
    this.upsert = new SharedStatement(
      `INSERT INTO ${rows} (${allColumns.join(", ")}) VALUES (${allColumns.map(() => "?").join(", ")})
       ON CONFLICT (${key.join(", ")}) DO UPDATE SET ${updates}`,
    );
    this.stamp = new SharedStatement(
      `UPDATE ${rows} SET ${CLOCK_COLUMNS.map((name) => `${name} = ?`).join(", ")} WHERE ${where}`,
    );
    this.delete = new SharedStatement(`DELETE FROM ${rows} WHERE ${where}`);
    this.readKey = new SharedStatement(`SELECT ${key.join(", ")} FROM ${rows} WHERE ${where}`, raw);
    this.respell = new SharedStatement(
      `UPDATE ${rows} SET ${key.map((name) => `${name} = ?`).join(", ")} WHERE ${where}`,
    );
  }

  /** The UPDATE of the value columns at these positions. It takes their new values, the clock and the key. */
  update(changed: readonly number[]): PreparedStatement {
    const cacheKey = changed.join(",");
    const cached = this.#updates.get(cacheKey);
    if (cached !== undefined) return cached;
    const { values, key, rowsTable } = this.#table;
    const columns = changed.map((column) => quoteName(must(values[column], "a column").column)).concat(CLOCK_COLUMNS);
    const statement = this.#db.prepare(
      `UPDATE ${quoteName(rowsTable)} SET ${columns.map((name) => `${name} = ?`).join(", ")}
       WHERE ${keyEquals(key)}`,
    );
    const [oldest] = this.#updates.keys();
    if (this.#updates.size >= UPDATES_CACHED_MAX && oldest !== undefined) this.#updates.delete(oldest);
    this.#updates.set(cacheKey, statement);
    return statement;
  }
}
