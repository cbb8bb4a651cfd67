/**
 * Adds a _record_ to a schema change for each name that it drops and each column that it adds. A record is an extra row
 * in the replicated table of schema versions.
 *
 * A version's own row is not enough. Suppose that two members write version 5 at the same time, and only the losing
 * write drops `machines.zone`. Members that saw the losing write erase the column's data, while the others would keep
 * the data. No version can overwrite the record, so every member learns of the drop.
 */
import type { RowWrite, Write } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Schema } from "../tables/schema.ts";
import { namesListedAsDropped, schemaHistory, SCHEMAS_TABLE_NAME } from "../tables/schema-history.ts";
import { addedColumns } from "./added-columns.ts";
import { prepareDroppedList } from "./dropped-list.ts";
import { buildAdditionRecord, buildDropRecord } from "./record-rows.ts";

/** Returns a local write, extended by the records of any schema versions that it contains. */
export function withDropAndAddRecords(db: Database, current: Schema, write: Write): Write {
  if (write.kind !== "rows" || !write.rows.some(({ table }) => table === SCHEMAS_TABLE_NAME)) return write;
  const rows = write.rows.flatMap((row) =>
    row.table === SCHEMAS_TABLE_NAME ? versionWithRecords(db, current, row) : [row],
  );
  return { ...write, rows };
}

/** Returns the row of a schema version, followed by the records for the names that it drops and adds. */
function versionWithRecords(db: Database, current: Schema, row: RowWrite): RowWrite[] {
  const text = (column: string): string => String(row.values[column] ?? "");
  const version = Number(row.values["version"]);
  const author = text("author");

  // A version's `dropped` column lists all drops so far, for releases that do not know records. Comparing it with the
  // previous version's list shows which drops are new.
  const earlierDrops = namesListedAsDropped(db);
  const { newDrops, storedList: allDrops } = prepareDroppedList(text("dropped"), earlierDrops);
  const versionRow = { ...row, values: { ...row.values, dropped: allDrops } };

  const dropRecords = newDrops.map((name) => buildDropRecord(name, version, author));

  // If `machines.zone` is dropped on Monday and added again on Tuesday, members need Tuesday's time to tell the new
  // column's values from the old column's. This member may not have heard of Monday's drop, so it cannot tell which
  // columns are returning. It therefore records every column that it adds.
  const isFirstVersion = schemaHistory(db).length === 0; // Nothing can have been dropped before it.
  const additions = isFirstVersion ? [] : addedColumns(current, text("sql"));
  const additionRecords = additions.map((name) => buildAdditionRecord(name, version, author));
  return [versionRow, ...dropRecords, ...additionRecords];
}
