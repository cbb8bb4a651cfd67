/**
 * Finds the values that an import would change. Rows travel as JSON, in which an agent reads 1.0 as 1, and infinity is text. A column with
 * a numeric type restores them, but one without a type, or of the type BLOB, stores what arrives.
 */
import { AppError } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { quoteName, type TableSchema } from "@patina/database";

interface Copied {
  readonly table: TableSchema;
  readonly columns: readonly string[];
}

/** Throws `bad-request`, which names every such column. */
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

/** Infinity counts as whole. */
function wholeRealsIn(db: Database, table: string, name: string): number {
  const column = quoteName(name);
  const sql = `SELECT count(*) FROM ${quoteName(table)} WHERE typeof(${column}) = 'real' AND ${column} = round(${column})`;
  return Number(db.prepare(sql).pluck().get());
}
