/**
 * Makes sure that every member learns of a dropped table or column, even if two schema changes race.
 *
 * Each schema version is a row in a replicated table. Suppose that two members write version 5 at the same time, and
 * only the losing write drops `machines.zone`. Members that saw the loser have erased that data, while the others would
 * keep it. Each drop therefore also gets a _record_: an extra row in the same table, which no version can replace.
 */
import { AppError, type RowWrite, type Write } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { hashOf } from "../rows/row-codec.js";
import { splitName } from "../rows/dropped-names.js";
import { parseSchema, type Schema } from "../tables/schema.js";
import { listedNames, schemaHistory, SCHEMAS_TABLE_NAME } from "../tables/schema-history.js";
import { recordText } from "../tables/drop-events.js";
import { namesIn } from "../tables/next-schema-version.js";
import { prepareDroppedList } from "./dropped-list.js";

/** Adds the records of dropped and added names to each schema version in a local write. */
export function withRecords(db: Database, current: Schema, write: Write): Write {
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

  // The version's own row lists all drops so far, for releases that do not know records.
  const earlierDrops = listedNames(db);
  const { newDrops, storedList: allDrops } = prepareDroppedList(text("dropped"), earlierDrops);
  const versionRow = { ...row, values: { ...row.values, dropped: allDrops } };

  const dropRecords = newDrops.map((name) => dropRecord(name, version, author));

  // If `machines.zone` is dropped on Monday and added again on Tuesday, members must keep the values written since
  // Tuesday, so additions get records too. Every new column gets one, as another member's drop may still be on its way.
  const isFirstVersion = schemaHistory(db).length === 0; // Nothing can have been dropped before it.
  const additions = isFirstVersion ? [] : addedColumns(current, text("sql"));
  const additionRecords = additions.map((name) => additionRecord(name, version, author));
  return [versionRow, ...dropRecords, ...additionRecords];
}

/** Only the latest drop of a name matters, so all its drops overwrite the same row. */
function dropRecord(name: string, version: number, author: string): RowWrite {
  return recordRow({ identity: name, sql: recordText("dropped", version, name), author });
}

/** The first addition after a drop matters, so each addition has its own row, which no later one overwrites. */
function additionRecord(name: string, version: number, author: string): RowWrite {
  return recordRow({ identity: `${name} ${version} ${author}`, sql: recordText("added", version, name), author });
}

/**
 * In a record, `sql` is a text such as "dropped 5 machines.zone", and the row's timestamp says when that happened. The
 * primary key `version` is negative, so a release that does not know records takes them for very old versions.
 */
function recordRow({ identity, sql, author }: { identity: string; sql: string; author: string }): RowWrite {
  return { table: SCHEMAS_TABLE_NAME, values: { version: negativeHashOf(identity), sql, author } };
}

/** Each `table.column` that a schema adds to the existing tables. */
function addedColumns(current: Schema, sql: string): string[] {
  const currentNames = namesIn(current);
  return [...namesIn(parseIfReadable(sql) ?? current)].filter((name) => {
    const [table, column] = splitName(name);
    return column !== undefined && currentNames.has(table) && !currentNames.has(name);
  });
}

/** Undefined for a schema that this release cannot read, so its additions are unknown. */
function parseIfReadable(sql: string): Schema | undefined {
  try {
    return parseSchema(sql);
  } catch (thrown) {
    if (thrown instanceof AppError) return undefined;
    throw thrown;
  }
}

/** Returns a negative key made from 52 bits of a hash, so that every release can read it as a number. */
function negativeHashOf(text: string): bigint {
  return -1n - BigInt.asUintN(52, hashOf(Buffer.from(text)));
}
