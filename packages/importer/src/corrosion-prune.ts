/**
 * Implements `--prune` for an import from Corrosion, another system that replicates SQLite. It scans the keys of
 * a table in the Patina region, and looks each up in Corrosion's database to find the rows that Corrosion lacks. Keys
 * are transferred as SQL literals, which preserve their types.
 */
import type { PatinaClient } from "@patina/api";
import { quoteName, type TableSchema } from "@patina/database";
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
  const key = table.key.map(quoteName).join(", ");
  // This expression gives a single text with the whole key, such as `'web', 3`.
  const keyAsLiteral = table.key.map((column) => `quote(${quoteName(column)})`).join(" || ', ' || ");
  const isAbsentInCorrosion = (literal: string): boolean =>
    corrosion.prepare(`SELECT 1 FROM ${name} WHERE (${key}) = (${literal})`).get() === undefined;
  let count = 0;
  let whereAfterLastPage = "";
  for (;;) {
    const sql = `SELECT ${keyAsLiteral} FROM ${name} ${whereAfterLastPage} ORDER BY ${key} LIMIT ${KEYS_PER_PAGE}`;
    const page = (await client.query(sql)).rows.map(String);
    if (page.length === 0) return count;
    const keysToDelete = page.filter(isAbsentInCorrosion);
    if (mode === "delete" && keysToDelete.length > 0)
      await client.transact(keysToDelete.map((literal) => `DELETE FROM ${name} WHERE (${key}) = (${literal})`));
    count += keysToDelete.length;
    whereAfterLastPage = `WHERE (${key}) > (${page.at(-1)})`;
  }
}
