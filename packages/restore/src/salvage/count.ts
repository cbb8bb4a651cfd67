/**
 * Counts saved ("salvaged") rows by table and writer, for `patina salvage`. When a restore reverts writes, each agent
 * saves the affected rows in a file. Most rows are in several agents' files, so a temporary database removes
 * duplicates.
 */
import { originNode } from "@patina/base";
import { Database } from "@patina/sqlite";
import { type RowFilter } from "./filter.ts";
import { forEachSelectedRow } from "./load-rows.ts";
import type { Source } from "./sources.ts";

export interface SalvageCount {
  readonly table: string;
  readonly node: string;
  readonly rows: number;
  readonly deleted: number;
}

export async function countSalvage(sources: readonly Source[], filter: RowFilter): Promise<SalvageCount[]> {
  const db = new Database("").exec("BEGIN; CREATE TABLE rows (id PRIMARY KEY, tbl, node, deleted, at) WITHOUT ROWID");
  try {
    const add = db.prepare("INSERT OR IGNORE INTO rows VALUES (?, ?, ?, ?, ?)");
    await forEachSelectedRow(sources, filter, ({ origin, version, table, values, deleted, at }) => {
      // `origin` and `version` name the writer and its transaction, so one write has the same id in every file.
      add.run(JSON.stringify([origin, version, table, values]), table, originNode(origin), deleted ? 1 : 0, at);
    });
    const sql = `SELECT tbl AS "table", node, count(*) AS rows, sum(deleted) AS deleted FROM rows GROUP BY 1, 2 ORDER BY min(at)`;
    return db.prepare<[], SalvageCount>(sql).all();
  } finally {
    db.close();
  }
}
