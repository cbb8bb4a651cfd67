/**
 * Stops an import from Corrosion, another system that replicates SQLite, if it would change the type of REAL values.
 * Rows are sent as JSON, in which 1.0 arrives as the integer 1, and infinity as text. A column with a numeric type
 * converts such values back. A column without a type, or of type BLOB, has SQLite's affinity `blob`, and would store
 * them as they arrive. Those columns are therefore checked before the import.
 */
import { AppError } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { quoteName, type TableSchema } from "@patina/database";

interface Copied {
  readonly table: TableSchema;
  readonly columns: readonly string[];
}

/** Throws `bad-request` with a list of the columns whose values would change. */
export function assertRealsAreKept(db: Database, path: string, copied: readonly Copied[]): void {
  const found = copied.flatMap(({ table, columns }) =>
    table.columns
      .filter(({ name, affinity }) => affinity === "blob" && columns.includes(name))
      .map(({ name }) => ({ place: `${table.name}.${name}`, count: wholeRealsIn(db, table.name, name) }))
      .filter(({ count }) => count > 0)
      .map(({ place, count }) => `${count} in ${place}`),
  );
  if (found.length === 0) return;
  throw new AppError(
    "bad-request",
    `${path} has whole REAL values, such as 1.0, that would lose their type: ${found.join(", ")}`,
    {
      hint: "Nothing was written. Cast these values to INTEGER or TEXT in Corrosion, or leave the table out with --without TABLE.",
    },
  );
}

/** Counts a column's REAL values that have no fraction, including infinity. */
function wholeRealsIn(db: Database, table: string, name: string): number {
  const column = quoteName(name);
  const sql = `SELECT count(*) FROM ${quoteName(table)} WHERE typeof(${column}) = 'real' AND ${column} = round(${column})`;
  return Number(db.prepare(sql).pluck().get());
}
