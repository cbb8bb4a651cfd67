/** Finds the tables that releases up to 0.7.0 may have damaged. The rows of all other tables are not read. */
import type { SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { allowsSpellings, hasOtherSpellings, INTEGER_MIN } from "../rows/key-spellings.ts";
import { decodeKey } from "../rows/row-codec.ts";
import { isReserved } from "../sql/reserved.ts";
import { quoteName } from "../sql/tokens.ts";
import { tablesOf } from "../tables/hidden.ts";
import { readMeta, type Table } from "../tables/layout.ts";
import { parseSchema } from "../tables/schema.ts";

/** Returns the tables by name. A table that the schema lacks has no definition, and may have any kind of key. */
export function suspectTables(db: Database): Map<string, Table | undefined> {
  const tables = new Map<string, Table | undefined>();
  for (const name of db.prepare("SELECT tbl FROM _patina_digests").pluck().all() as string[])
    tables.set(name, undefined);
  for (const name of db.prepare("SELECT DISTINCT tbl FROM _patina_tombstones").pluck().all() as string[])
    tables.set(name, undefined);
  for (const table of tablesOf(db, parseSchema(readMeta(db, "schema") ?? ""))) tables.set(table.name, table);
  return new Map(
    [...tables].filter(([name, table]) => !isReserved(name) && (table === undefined || isSuspect(db, table))),
  );
}

function isSuspect(db: Database, table: Table): boolean {
  // The damage to such a table's digest outlasts the rows that caused it.
  if (table.hasCollatedKey || table.keyAffinities.includes("blob")) return true;
  return allowsSpellings(table) && hasIntegerMin(db, table);
}

/** Whether the table has, or has recently deleted, the only number that its key columns can spell in two ways. */
function hasIntegerMin(db: Database, table: Table): boolean {
  const numeric = table.key.filter(
    (_, i) => table.keyAffinities[i] === "integer" || table.keyAffinities[i] === "numeric",
  );
  const condition = numeric.map((name) => `${quoteName(name)} = @min`).join(" OR ");
  const findRow = db.prepare(`SELECT 1 FROM ${quoteName(table.rowsTable)} WHERE ${condition} LIMIT 1`);
  if (findRow.get({ min: INTEGER_MIN }) !== undefined) return true;
  return sideKeys(db, "_patina_tombstones", table.name).some(({ key }) => hasOtherSpellings(key, table));
}

/** The keys that a side table has for the table `name`. */
export function sideKeys(db: Database, side: string, name: string): { key: SqlValue[]; keyBytes: Uint8Array }[] {
  const keys = db.prepare(`SELECT DISTINCT key FROM ${side} WHERE tbl = ?`).pluck().all(name) as Buffer[];
  return keys.map((keyBytes) => ({ key: decodeKey(keyBytes, keyBytes.length), keyBytes }));
}
