/**
 * Decodes the replicated table that holds a cluster's schema history. It has two kinds of rows:
 *
 *   version   sql                       dropped
 *   7         CREATE TABLE machines …   machines.note,machines.note   a version of the schema
 *   -81723    dropped 7 machines.note                                 a record, which has a negative number
 *
 * A record notes that one table or column was dropped or added. It has a row of its own, so that it survives even if
 * another member's version 7 overwrites this one. A version lists a name twice, as above, if its drop has a record.
 */
import type { Hlc, NodeId } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { quoteName } from "../sql/tokens.ts";
import { HLC_COLUMN, rowsTable } from "./layout.ts";

interface HistoryRow {
  readonly version: number;
  readonly sql: string;
  readonly author: NodeId;
  /** Maps each name in the column `dropped` to whether its drop has a record. */
  readonly listed: ReadonlyMap<string, boolean>;
  /** When the row was written. */
  readonly hlc: Hlc;
}

/** The oldest version comes first. */
export function readHistoryRows(db: Database, table: string): { versions: HistoryRow[]; records: HistoryRow[] } {
  const storedName = rowsTable(table);
  const isNewFile = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = ?").get(storedName) === undefined;
  if (isNewFile) return { versions: [], records: [] };
  const query = `SELECT version, sql, author, dropped, ${HLC_COLUMN} FROM ${quoteName(storedName)} ORDER BY version`;
  const stored = db.prepare(query).raw().safeIntegers(true).all() as [bigint, string, string, string, Hlc][];
  const rows = stored.map(([version, sql, author, dropped, hlc]): HistoryRow => {
    return { version: Number(version), sql, author, listed: parseDropped(dropped), hlc };
  });
  return { versions: rows.filter(({ version }) => version > 0), records: rows.filter(({ version }) => version < 0) };
}

/** Earlier releases write no records, so they list each name once. They read a repeated name as one drop. */
function parseDropped(dropped: string): Map<string, boolean> {
  const names = dropped === "" ? [] : dropped.split(",");
  const hasRecordByName = new Map<string, boolean>();
  for (const name of names) {
    const isRepeated = hasRecordByName.has(name);
    hasRecordByName.set(name, isRepeated);
  }
  return hasRecordByName;
}
