/**
 * Compares a sample of rows in a restored database with the live database, as part of a test restore. Rows that were
 * written after the checkpoint naturally differ, so only rows that have the same version in both files are compared.
 * Those must have equal hashes, unless `schema drop` has erased data from their table in the meantime.
 */
import { Database } from "@patina/sqlite";
import { readMeta, rowsTable } from "../tables/layout.ts";
import { tablesErasedSince } from "../migration/eraser.ts";
import { parseSchema } from "../tables/schema.ts";
import type { TableSchema } from "../tables/table-schema.ts";
import { quoteName } from "../sql/tokens.ts";
import { keyEquals } from "../rows/key-sql.ts";

export interface Sample {
  /** How many of the sampled rows have the same version in both databases. */
  readonly compared: number;
  /** Tables with a row that differs. */
  readonly differing: readonly string[];
}

type SampledRow = [origin: string, version: bigint, hash: bigint, ...key: unknown[]];

/**
 * Compares up to `perTable` rows of each table, in the order of their hashes, which is random. Opens both files
 * read-only.
 */
export function compareSample(restoredPath: string, livePath: string, perTable: number): Sample {
  const restored = new Database(restoredPath, { readonly: true, fileMustExist: true }).defaultSafeIntegers();
  const live = new Database(livePath, { readonly: true, fileMustExist: true }).defaultSafeIntegers();
  try {
    let compared = 0;
    const differing: string[] = [];
    const comparableTables = new Set(parseSchema(readMeta(live, "schema") ?? "").tables.map(({ name }) => name));
    for (const name of tablesErasedSince(restored, live)) comparableTables.delete(name);
    for (const table of parseSchema(readMeta(restored, "schema") ?? "").tables) {
      if (!comparableTables.has(table.name)) continue;
      const results = compareTable(restored, live, table, perTable);
      compared += results.length;
      if (results.includes(false)) differing.push(table.name);
    }
    return { compared, differing };
  } finally {
    restored.close();
    live.close();
  }
}

/** Returns one entry for each sampled row that has the same version in both databases: true if the hashes match. */
function compareTable(restored: Database, live: Database, table: TableSchema, rowsMax: number): boolean[] {
  const key = table.key.map(quoteName);
  const select = `SELECT o.origin, _patina_version, _patina_hash, ${key.join(", ")} FROM ${quoteName(rowsTable(table.name))}
    JOIN _patina_origins o ON o.idx = _patina_origin`;
  const sample = restored.prepare(`${select} ORDER BY _patina_hash LIMIT ?`).raw().all(rowsMax) as SampledRow[];
  const readLiveRow = live.prepare(`${select} WHERE ${keyEquals(table.key)}`).raw();
  return sample.flatMap(([origin, version, hash, ...keyValues]) => {
    const liveRow = readLiveRow.get(...keyValues) as SampledRow | undefined;
    if (liveRow === undefined) return [];
    const [liveOrigin, liveVersion, liveHash] = liveRow;
    return liveOrigin === origin && liveVersion === version ? [liveHash === hash] : [];
  });
}
