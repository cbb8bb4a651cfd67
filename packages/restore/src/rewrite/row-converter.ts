/**
 * Converts a row from an earlier schema to its table's current schema, before an undo or a replay writes it back. A
 * column that was added since keeps its present value, or gets its default if the row does not exist now. A removed
 * column is omitted. Each row is inserted into an empty copy of the table, so that SQLite converts and checks it just
 * as the agent will.
 */
import type { Present } from "@patina/backup";
import type { SqlValue } from "@patina/base";
import { type TableSchema, quoteName } from "@patina/database";
import { Database } from "@patina/sqlite";
import { columnsOf } from "./live-rows.ts";

interface ConvertedRow {
  readonly values: readonly SqlValue[];
  /** Why the table rejects the values, for example because of a new constraint. */
  readonly refusal?: string;
}

type ConvertRow = (oldValues: Readonly<Record<string, SqlValue>>, present: Present) => ConvertedRow;

/** Creates the table's copy in `scratchDb`, which the caller closes after the last row. */
export function createRowConverter(scratchDb: Database, table: TableSchema): ConvertRow {
  const columns = table.columns.filter(({ isGenerated }) => !isGenerated);
  const name = quoteName(table.name);
  const names = columnsOf(table).map(quoteName).join();
  scratchDb.exec(table.createSql).exec("BEGIN");
  const insert = scratchDb.prepare(`INSERT OR ABORT INTO ${name} (${names}) VALUES (${columns.map(() => "?").join()})`);
  const read = scratchDb.prepare(`SELECT ${names} FROM ${name}`).raw().safeIntegers(true);
  const clear = scratchDb.prepare(`DELETE FROM ${name}`);
  return (oldValues, present) => {
    const values = columns.map((column, i) => {
      // A write cannot change how a key is spelled, as from 1 to 1.0.
      if (column.isKey && present.values !== undefined) return present.values[i] ?? null;
      if (Object.hasOwn(oldValues, column.name)) return oldValues[column.name] ?? null;
      return present.values === undefined ? column.defaultValue : (present.values[i] ?? null);
    });
    try {
      clear.run();
      insert.run(...values);
      return { values: read.get() as SqlValue[] };
    } catch (thrown) {
      if (thrown instanceof Database.SqliteError) return { values, refusal: thrown.message };
      throw thrown;
    }
  };
}
