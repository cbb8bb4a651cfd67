/**
 * Reads a row as an object with named columns, and checks the conditions of conditional writes. Each object has a
 * version tag, like an HTTP ETag, on which a later write can depend:
 *
 *   read ─► values, tag ─► change values ─► write with the tag ─► written, or `version-mismatch`: read again
 *
 * The tag identifies the transaction that wrote the row, so two states of a row never share a tag. Each node checks
 * conditions only against its own replica, so two nodes can accept conflicting writes at once, of which the later wins.
 * To rule that out, send all writes of a row to the same node.
 */
import { AppError, must, type OriginId, type RowCondition, type RowWrite, type SqlValue } from "@patina/base";
import type { Origins } from "../log/origins.ts";
import type { Clock } from "../rows/row-clock.ts";
import type { TableRows } from "../rows/rows.ts";
import { assertKeyText } from "../rows/unicode.ts";
import { isReserved } from "../sql/reserved.ts";
import type { Table } from "../tables/layout.ts";

export interface StoredObject {
  /** Every writable column, in the schema's order. */
  readonly values: Readonly<Record<string, SqlValue>>;
  /** Undefined only for a row that was inserted directly into the SQLite file. */
  readonly tag: string | undefined;
  /** Undefined in a table without apps. */
  readonly app?: string | undefined;
}

export function versionTag(origin: OriginId, version: number): string {
  return `${origin}:${version}`;
}

/** The tag of a row with this clock. */
export function tagAt(clock: Clock | undefined, origins: Origins): string | undefined {
  return clock && versionTag(origins.originOf(clock.origin), clock.version);
}

/** Throws `version-mismatch` if the condition does not hold for a row at `tag`. */
export function checkCondition(
  { table }: RowWrite,
  condition: RowCondition,
  exists: boolean,
  tag: string | undefined,
): void {
  const refuse = (what: string, hint: string): AppError => {
    return new AppError("version-mismatch", `the object of ${table} ${what}`, {
      hint,
      ...(tag === undefined ? {} : { details: { tag } }),
    });
  };
  if (condition.kind === "absent") {
    if (exists) throw refuse("is there already", "Read it, and write it on condition of its tag.");
    return;
  }
  if (!exists) throw refuse("is not there", "It was deleted or never existed. Decide whether to create it.");
  if (condition.kind === "exists" || (tag !== undefined && condition.tags.includes(tag))) return;
  throw refuse("is at another version", "Read it again, make your change to what it is now, and send its new tag.");
}

/** The object with this key, given by column name; undefined if there is none. Throws `bad-request`. */
export function readObject(
  rows: TableRows,
  origins: Origins,
  given: Readonly<Record<string, SqlValue>>,
): StoredObject | undefined {
  const { table } = rows;
  const nonKeyColumn = Object.keys(given).find((column) => !table.key.includes(column));
  if (nonKeyColumn !== undefined) {
    throw new AppError("bad-request", `${nonKeyColumn} is not in the key of ${table.name}`, {
      hint: `An object is read by its whole key: ${table.key.join(", ")}. To search, send SQL to /v1/queries.`,
      details: { field: nonKeyColumn },
    });
  }
  const key = table.key.map((column) => {
    const value = Object.hasOwn(given, column) ? given[column] : undefined;
    if (value === undefined || value === null) throw keyMissing(table, column);
    return value;
  });
  assertKeyText(key);
  const { key: storedKey, keyBytes } = rows.locate(rows.storedKey(key));
  const row = rows.read(storedKey, keyBytes);
  if (row === undefined) return undefined;
  const byName = new Map<string, SqlValue>();
  table.key.forEach((name, i) => byName.set(name, must(storedKey[i], "a key value")));
  table.values.forEach(({ name }, i) => byName.set(name, row.values[i] ?? null));
  return {
    values: Object.fromEntries(table.insertColumns.map((name) => [name, byName.get(name) ?? null])),
    tag: tagAt(row.clock, origins),
    app: rows.appOf(storedKey, row.values),
  };
}

/** The user's table of that name. Throws `table-unknown`. */
export function tableNamed(name: string, tables: ReadonlyMap<string, TableRows>): TableRows {
  const rows = tables.get(name);
  if (rows === undefined || rows.table.isHidden) throw tableUnknown(name, tables);
  return rows;
}

export function tableUnknown(name: string, tables: ReadonlyMap<string, TableRows>): AppError {
  const userTables = [...tables.values()].filter(({ table }) => !table.isHidden && !isReserved(table.name));
  return new AppError("table-unknown", `no such table: ${name}`, {
    hint: `The tables are ${userTables.map(({ table }) => table.name).join(", ")}. Views cannot be written.`,
  });
}

export function columnUnknown({ name, insertColumns }: Table, column: string): AppError {
  return new AppError("sql-error", `table ${name} has no column named ${column}`, {
    hint: `Its columns are ${insertColumns.join(", ")}.`,
    details: { field: column },
  });
}

export function keyMissing({ name, key }: Table, column: string): AppError {
  return new AppError("bad-request", `${name}.${column} is missing`, {
    hint: `Name the whole key: ${key.join(", ")}.`,
    details: { field: column },
  });
}
