/**
 * Implements `--prune` for an import from Corrosion, another system that replicates SQLite. It scans the keys of
 * a table in the Patina region, and looks each up in Corrosion's database to find the rows that Corrosion lacks. Keys
 * are transferred as SQL literals, which preserve their types.
 */
import type { PatinaClient } from "@patina/api";
import { keyEquals, keyOrder, keyRange, quoteName, type TableSchema } from "@patina/database";
import type { Database } from "@patina/sqlite";

const KEYS_PER_PAGE = 1000;

/** Returns the number of rows that Corrosion lacks. */
export async function prune(
  corrosion: Database,
  table: TableSchema,
  client: PatinaClient,
  mode: "count" | "delete",
): Promise<number> {
  const name = quoteName(table.name);
  const { key } = table;
  const keyAsLiterals = key.map((column) => `quote(${quoteName(column)})`).join(", ");
  const valuesOf = (literals: readonly unknown[]) => ({ valueFor: (_: string, i: number) => String(literals[i]) });
  const isAbsentInCorrosion = (literals: readonly unknown[]): boolean =>
    corrosion.prepare(`SELECT 1 FROM ${name} WHERE ${keyEquals(key, valuesOf(literals))}`).get() === undefined;
  let count = 0;
  let whereAfterLastPage = "";
  for (;;) {
    const sql = `SELECT ${keyAsLiterals} FROM ${name} ${whereAfterLastPage} ORDER BY ${keyOrder(key)} LIMIT ${KEYS_PER_PAGE}`;
    const { rows: page } = await client.query(sql);
    const last = page.at(-1);
    if (last === undefined) return count;
    const keysToDelete = page.filter(isAbsentInCorrosion);
    if (mode === "delete" && keysToDelete.length > 0)
      await client.transact(keysToDelete.map((it) => `DELETE FROM ${name} WHERE ${keyEquals(key, valuesOf(it))}`));
    count += keysToDelete.length;
    whereAfterLastPage = `WHERE ${keyRange(key, ">", valuesOf(last))}`;
  }
}
