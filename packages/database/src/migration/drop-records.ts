/**
 * Adds a separate record to the schema table for each dropped table or column, and for each added column.
 *
 * Members erase data as soon as they learn of a drop. But the schema version with the drop can lose to another version
 * that is applied at the same time, and members that received only the winner would keep data that the others have
 * erased. A record is a row of its own, which no version can replace. Added columns are recorded because the same name
 * may have been dropped earlier, perhaps at a member whose changes have not arrived yet.
 *
 *   version     a negative hash of the dropped name, or of one addition
 *   sql         "dropped VERSION NAME" or "added VERSION NAME"
 *   timestamp   when the drop or the addition happened
 *
 * Two drops of one name write the same row, so the later drop wins. Of several additions, the first after the drop
 * counts. A release that does not know these records treats them as very old versions, and relies on the dropped names
 * that each version lists.
 */
import { AppError, type RowWrite, type Write } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { hashOf } from "../rows/row-codec.js";
import { splitName } from "../rows/dropped-names.js";
import { parseSchema, type Schema } from "../tables/schema.js";
import { listedNames, schemaHistory, SCHEMAS_TABLE_NAME } from "../tables/schema-history.js";
import { type DropEventKind, recordText } from "../tables/drop-events.js";
import { namesIn } from "../tables/next-schema-version.js";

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
  const { newDrops, storedList } = compareDroppedLists(listedNames(db), text("dropped"));
  // Before the first version nothing can have been dropped.
  const additions = schemaHistory(db).length === 0 ? [] : addedColumns(current, text("sql"));
  return [
    { ...row, values: { ...row.values, dropped: storedList } },
    ...newDrops.map((name) => record("dropped", name, name)),
    ...additions.map((name) => record("added", name, `${name} ${version} ${author}`)),
  ];
}

/**
 * Finds the names that a new version drops, and builds the comma-separated list that the version stores.
 * `previouslyListed` maps each dropped name in the previous version to whether its drop has a record. If that version
 * listed `a` without a record, the given list "a,b" drops `b`, and is stored as "a,b,b".
 */
function compareDroppedLists(
  previouslyListed: ReadonlyMap<string, boolean>,
  givenList: string,
): { newDrops: string[]; storedList: string } {
  const givenNames = givenList.split(",").filter((name) => name !== "");
  const distinctNames = [...new Set(givenNames)];
  // A name is being dropped now if the previous version did not list it, or if the caller lists it a second time.
  const newDrops = distinctNames.filter(
    (name) => !previouslyListed.has(name) || givenNames.indexOf(name) < givenNames.lastIndexOf(name),
  );
  // The stored version lists a name twice if its drop has a record. Releases without records read that as one drop.
  const namesWithRecord = distinctNames.filter(
    (name) => previouslyListed.get(name) === true || newDrops.includes(name),
  );
  return { newDrops, storedList: [...distinctNames, ...namesWithRecord].join(",") };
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
