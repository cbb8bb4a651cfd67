/**
 * Stores the values of columns that the local schema does not have, in the table `_patina_extras`. Such values come
 * from members with a newer schema, or with a definition of the column that lost to a concurrent one. They remain part
 * of the row's hash and are forwarded with the row, so members with different schemas still agree. When a later schema
 * adds the column, the values move into it.
 */
import { ByteReader, ByteWriter, readValue, type SqlValue, writeValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { SharedStatement } from "../sqlite/shared-statement.ts";
import { NAME_BYTES_MAX } from "../sqlite/limits.ts";

/** A column's name and the row's value in it. */
export type UnknownColumn = readonly [column: string, value: SqlValue];

const READ = new SharedStatement("SELECT state FROM _patina_extras WHERE tbl = ? AND key = ?");
const ANY = new SharedStatement("SELECT 1 FROM _patina_extras WHERE tbl = ? LIMIT 1");
const PUT = new SharedStatement("INSERT OR REPLACE INTO _patina_extras VALUES (?, ?, ?)");
const DROP = new SharedStatement("DELETE FROM _patina_extras WHERE tbl = ? AND key = ?");
const ALL = new SharedStatement("SELECT key, state FROM _patina_extras WHERE tbl = ? ORDER BY key");

export class UnknownColumns {
  /** The tables that may have unknown columns. Rows of all other tables, normally all of them, skip the lookup. */
  readonly #tables: Set<string>;

  /** Pass `tables` if another process may add unknown columns later. Those tables are then always looked up. */
  constructor(db: Database, tables?: Iterable<string>) {
    this.#tables = new Set(tables ?? (db.prepare("SELECT DISTINCT tbl FROM _patina_extras").pluck().all() as string[]));
  }

  read(db: Database, table: string, key: Uint8Array): readonly UnknownColumn[] {
    if (!this.#tables.has(table)) return [];
    const row = READ.on(db).get(table, key) as { state: Buffer } | undefined;
    return row === undefined ? [] : decodeColumns(row.state);
  }

  /** Replaces all unknown columns of the row. */
  put(db: Database, table: string, key: Uint8Array, unknownColumns: readonly UnknownColumn[]): void {
    if (unknownColumns.length > 0) {
      this.#tables.add(table);
      PUT.on(db).run(table, key, encodeColumns(unknownColumns));
    } else if (this.#tables.has(table)) DROP.on(db).run(table, key);
  }

  hasAny(db: Database, table: string): boolean {
    return this.#tables.has(table) && ANY.on(db).get(table) !== undefined;
  }

  /** Names of tables that may have unknown columns. */
  tables(): string[] {
    return [...this.#tables].sort();
  }

  /** Every row of a table that has unknown columns. */
  all(db: Database, table: string): { key: Uint8Array; unknownColumns: readonly UnknownColumn[] }[] {
    if (!this.#tables.has(table)) return [];
    const rows = ALL.on(db).all(table) as { key: Buffer; state: Buffer }[];
    return rows.map(({ key, state }) => ({ key, unknownColumns: decodeColumns(state) }));
  }
}

const writer = new ByteWriter(1024);

function encodeColumns(unknownColumns: readonly UnknownColumn[]): Uint8Array {
  writer.reset();
  for (const [column, value] of unknownColumns) writeValue(writer.text(column), value);
  return writer.done();
}

function decodeColumns(bytes: Uint8Array): UnknownColumn[] {
  const reader = new ByteReader(bytes);
  const unknownColumns: UnknownColumn[] = [];
  while (!reader.isAtEnd) unknownColumns.push([reader.text(NAME_BYTES_MAX), readValue(reader, bytes.length)]);
  return unknownColumns;
}
