/**
 * Checks that a Patina region can hold the tables to be imported from Corrosion, another system that replicates SQLite.
 * Each needs a table of the same name, with the same primary key and at least the same columns. One error lists what
 * is missing for all tables, before any row is written.
 */
import { AppError } from "@patina/base";
import type { TableSchema } from "@patina/database";
import type { Database } from "@patina/sqlite";

interface Match {
  readonly table: TableSchema;
  readonly columns: string[];
}

/** `db` and `names` are Corrosion's database and tables, and `tables` is the region's schema. */
export function matchTables(db: Database, names: readonly string[], tables: readonly TableSchema[]): Match[] {
  const matches = names.map((name) => match(db, name, tables));
  const lacking = matches.filter((it) => typeof it === "string");
  if (lacking.length === 0) return matches.filter((it) => typeof it !== "string");
  throw new AppError("schema-conflict", `the region lacks ${lacking.join("; ")}`, {
    hint: "Apply Corrosion's schema first: patina schema apply FILE --region REGION. Corrosion keeps tables that have left its schema: leave those out with --without TABLE.",
  });
}

/**
 * Finds the region's table for a Corrosion table, or returns a description of what the region lacks. `table_info`
 * leaves out generated columns, which the region computes itself.
 */
function match(db: Database, name: string, tables: readonly TableSchema[]): Match | string {
  const sourceColumns = db.prepare("SELECT name, pk FROM pragma_table_info(?) ORDER BY pk").all(name) as {
    name: string;
    /** The column's position in the primary key, from 1, or 0 if it is not part of the key. */
    pk: bigint;
  }[];
  const table = tables.find((it) => it.name === name);
  const columns = sourceColumns.map((it) => it.name);
  if (table === undefined) return `the table ${name}`;
  const missing = columns.filter((column) => !table.columns.some((it) => it.name === column && !it.isGenerated));
  if (missing.length > 0) return `these columns of ${name}: ${missing.join(", ")}`;
  const key = sourceColumns
    .filter(({ pk }) => pk > 0n)
    .map((it) => it.name)
    .join(", ");
  return key === table.key.join(", ") ? { table, columns } : `the primary key (${key}) of ${name}`;
}
