/**
 * Makes sure that every member learns of a dropped table or column, even if two schema changes race.
 *
 * Each schema version is a row in a replicated table, and lists the names that have been dropped. Suppose that two
 * members write version 5 at the same time, and only the losing write drops `machines.zone`. Members that saw the loser
 * have erased that data, while the others would keep it. Each drop therefore also gets a _record_, a row of its own in
 * the same table, which no version can replace. So does each added column, because its name may have been dropped
 * earlier, perhaps at a member whose changes have not arrived yet. A record uses the columns like this:
 *
 *   version     the row's key, a negative hash
 *   sql         "dropped VERSION NAME" or "added VERSION NAME"
 *   timestamp   when the drop or the addition happened
 *
 * A release that does not know records takes them for very old versions, and relies on each version's list instead.
 */
import { AppError, type RowWrite, type Write } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { hashOf } from "../rows/row-codec.js";
import { splitName } from "../rows/dropped-names.js";
import { parseSchema, type Schema } from "../tables/schema.js";
import { listedNames, schemaHistory, SCHEMAS_TABLE_NAME } from "../tables/schema-history.js";
import { type DropEventKind, recordText } from "../tables/drop-events.js";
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
  const record = (kind: DropEventKind, name: string, key: string): RowWrite => {
    const values = { version: recordKey(key), sql: recordText(kind, version, name), author };
    return { table: SCHEMAS_TABLE_NAME, values };
  };
  const earlierDrops = listedNames(db);
  const { newDrops, storedList } = prepareDroppedList(text("dropped"), earlierDrops);
  // Before the first version nothing can have been dropped.
  const additions = schemaHistory(db).length === 0 ? [] : addedColumns(current, text("sql"));
  return [
    { ...row, values: { ...row.values, dropped: storedList } },
    // All drops of a name share one key, so the latest drop wins.
    ...newDrops.map((name) => record("dropped", name, name)),
    // A reused column shows the values written since its first addition after the drop. Each addition therefore has
    // its own key, so that a later one cannot replace the first.
    ...additions.map((name) => record("added", name, `${name} ${version} ${author}`)),
  ];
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
function recordKey(text: string): bigint {
  return -1n - BigInt.asUintN(52, hashOf(Buffer.from(text)));
}
