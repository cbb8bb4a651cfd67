/**
 * Erases the data of tables and columns that an operator has removed with `patina schema drop`. It runs in small
 * batches during the database's maintenance. Erasing a column changes each row's hash, so members cannot compare
 * digests until they have finished, and each reports its own progress.
 *
 *   hidden ──schema drop──► erasing ──last batch──► erased (the table is gone, or the column is empty in every row)
 *
 * Rows that are kept for unknown tables are part of the digest too, and are erased after the regular rows. If a dropped
 * name is in use again, only data from before the drop is erased.
 */
import type { Hlc, SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Digest } from "../log/digest.js";
import { splitName, stateWithout } from "../rows/dropped-names.js";
import { CLOCK_COLUMNS, readMeta, writeMeta } from "../tables/layout.js";
import type { Origins } from "../log/origins.js";
import { decodeKey, encodeKey, encodeState, rowHash } from "../rows/row-codec.js";
import type { TableRows, UnknownData } from "../rows/rows.js";
import { moveTableOut } from "./move-data.js";
import { type Drop, type Drops, readDrops } from "../tables/schema-history.js";
import { quoteName } from "../sql/tokens.js";

export interface EraserParts {
  readonly db: Database;
  readonly rows: ReadonlyMap<string, TableRows>;
  readonly unknownData: UnknownData;
  readonly digest: Digest;
  readonly origins: Origins;
}

/** The key in `_patina_meta` under which the finished drops are listed. */
const ERASED = "erased";

/** Identifies a drop in the list of finished drops. The timestamp distinguishes two drops of the same name. */
function dropId({ name, before }: Drop): string {
  return `${name}@${before}`;
}

function erasedIn(db: Database): string[] {
  return (readMeta(db, ERASED) ?? "").split(",").filter((id) => id !== "");
}

/**
 * Returns the tables affected by drops that `later` knows and that `earlier` has not finished erasing. In these tables,
 * the same version of a row can differ between the two databases.
 */
export function erasedSince(earlier: Database, later: Database): string[] {
  const finishedIds = erasedIn(earlier);
  return readDrops(later).names.flatMap((drop) => {
    if (finishedIds.includes(dropId(drop))) return [];
    const [table] = splitName(drop.name);
    return table;
  });
}

/** Whether dropped data is still being erased. Until that is finished, the rows match those of no other member. */
export function isErasing(db: Database): boolean {
  // Comparing a database with itself gives the drops that it knows of, but has not finished.
  return erasedSince(db, db).length > 0;
}

/** Whether users can see the table or `table.column` of this name. */
function isShown(tables: ReadonlyMap<string, TableRows>, name: string): boolean {
  const [tableName, column] = splitName(name);
  const table = tables.get(tableName)?.table;
  if (table === undefined || table.isHidden) return false;
  return column === undefined || table.writable.has(column);
}

/** The internal tables with per-row data, which is deleted together with a dropped table's rows. */
const ROW_DATA = ["_patina_extras", "_patina_marks", "_patina_doubtful"];
const REMAINING_KEYS =
  "SELECT key FROM _patina_aside WHERE tbl = @table UNION ALL SELECT key FROM _patina_tombstones WHERE tbl = @table";

export class Eraser {
  readonly #parts: EraserParts;
  /** Drops whose data is not erased yet. */
  readonly #pending: Drop[];
  /** The schema here still shows a dropped name, because this member could not adopt the schema that hides it. */
  readonly #isHeldUp: boolean;
  /** The last key that the previous batch handled. It is undefined at the start of each phase. */
  #lastKey: Uint8Array | undefined;
  /** Set once the first pending drop has finished with the table's regular rows, and has moved on to unknown rows. */
  #isAtUnknownRows = false;
  /** Set after a table was dropped. The caller must then rebuild all prepared statements, and this object too. */
  hasErasedTable = false;

  constructor(parts: EraserParts, drops: Drops) {
    this.#parts = parts;
    const finishedIds = erasedIn(parts.db);
    const unfinishedDrops = drops.names.filter((it) => !finishedIds.includes(dropId(it)));
    // If this member has the latest schema, a visible name has been reused, and its old data can be erased. Otherwise
    // the name still refers to the old data, so the drop has to wait.
    this.#pending = unfinishedDrops.filter(({ name }) => drops.isAdopted || !isShown(parts.rows, name));
    this.#isHeldUp = this.#pending.length < unfinishedDrops.length;
    // Forget finished drops that the history no longer lists, for example because the name was dropped again.
    const stillListedIds = finishedIds.filter((id) => drops.names.some((it) => dropId(it) === id));
    if (stillListedIds.length < finishedIds.length) writeMeta(parts.db, ERASED, stillListedIds.join(","));
  }

  get isDue(): boolean {
    return this.#pending.length > 0;
  }

  /** Whether all dropped data is erased. */
  get isDone(): boolean {
    return !this.isDue && !this.#isHeldUp;
  }

  /** Erases up to `rowsMax` rows. Call it inside a transaction of its connection. */
  sweep(rowsMax: number): void {
    const [drop] = this.#pending;
    if (drop === undefined) return;
    const [tableName] = splitName(drop.name);
    const rows = this.#parts.rows.get(tableName);
    const keys = this.#isAtUnknownRows ? this.#sweepUnknownRows(drop, rowsMax) : this.#sweepRows(rows, drop, rowsMax);
    this.#lastKey = keys.at(-1);
    if (keys.length === rowsMax) return;
    // A batch that is not full ends the phase. Regular rows are followed by unknown rows, and those by the next drop.
    this.#lastKey = undefined;
    if (this.#isAtUnknownRows) this.#finish(drop, rows);
    this.#isAtUnknownRows = !this.#isAtUnknownRows;
  }

  #sweepRows(rows: TableRows | undefined, { name, before }: Drop, rowsMax: number): Uint8Array[] {
    if (rows === undefined) return [];
    const [, column] = splitName(name);
    const keys = this.#nextKeys(rows, before, rowsMax);
    for (const key of keys) {
      if (column === undefined) this.#eraseRow(rows, key);
      else this.#eraseValue(rows, key, column);
    }
    return keys;
  }

  #sweepUnknownRows({ name, before }: Drop, rowsMax: number): Uint8Array[] {
    const [table, column] = splitName(name);
    const { db, digest, origins } = this.#parts;
    const { rows: unknownRows } = this.#parts.unknownData;
    const page = unknownRows.page(db, table, { after: this.#lastKey, before, rowsMax });
    for (const { key, row } of page) {
      if (column === undefined) {
        unknownRows.drop(db, table, key);
        digest.add(table, key, -row.clock.hash);
        continue;
      }
      const state = stateWithout(row.state, [column]);
      const stamp = { ...row.clock, origin: origins.originOf(row.clock.origin) };
      const hash = rowHash(table, key, stamp, state);
      unknownRows.put(db, table, key, { clock: { ...row.clock, hash }, state });
      digest.add(table, key, hash - row.clock.hash);
    }
    return page.map(({ key }) => key);
  }

  /** Returns the keys of the next rows whose timestamp (`CLOCK_COLUMNS[1]`) is older than the drop's, `before`. */
  #nextKeys({ table }: TableRows, before: Hlc, rowsMax: number): Uint8Array[] {
    const key = table.key.map(quoteName).join(", ");
    const after = this.#lastKey && decodeKey(this.#lastKey, this.#lastKey.length);
    const placeholders = table.key.map(() => "?").join(", ");
    const afterLastKey = after === undefined ? "" : `AND (${key}) > (${placeholders})`;
    const where = `WHERE ${CLOCK_COLUMNS[1]} < ? ${afterLastKey}`;
    const sql = `SELECT ${key} FROM ${quoteName(table.rowsTable)} ${where} ORDER BY ${key} LIMIT ?`;
    const keys = this.#parts.db.prepare(sql).raw().safeIntegers(true);
    return (keys.all(before, ...(after ?? []), rowsMax) as SqlValue[][]).map(encodeKey);
  }

  #eraseRow(rows: TableRows, keyBytes: Uint8Array): void {
    const key = decodeKey(keyBytes, keyBytes.length);
    const hash = rows.read(key, keyBytes)?.clock?.hash ?? 0n;
    rows.delete(key);
    rows.clearUnknown(keyBytes);
    this.#parts.digest.add(rows.table.name, keyBytes, -hash);
  }

  /** Resets one column of a row to its default. The row gets a new hash, but keeps its timestamp. */
  #eraseValue(rows: TableRows, keyBytes: Uint8Array, column: string): void {
    const key = decodeKey(keyBytes, keyBytes.length);
    const row = rows.read(key, keyBytes);
    if (row?.clock === undefined) return;
    const { table } = rows;
    const values = table.values.map(({ name, defaultValue }, i) =>
      name === column ? defaultValue : (row.values[i] ?? null),
    );
    const unknownColumns = row.unknownColumns.filter(([name]) => name !== column);
    const stamp = { ...row.clock, origin: this.#parts.origins.originOf(row.clock.origin) };
    const hash = rowHash(table.name, keyBytes, stamp, encodeState(table, values, unknownColumns));
    if (hash === row.clock.hash) return;
    const changed = table.values.flatMap(({ name }, i) => (name === column ? [i] : []));
    rows.update(key, changed, values, { ...row.clock, hash });
    rows.clearUnknown(keyBytes, unknownColumns);
    this.#parts.digest.add(table.name, keyBytes, hash - row.clock.hash);
  }

  #finish(drop: Drop, rows: TableRows | undefined): void {
    const { db, unknownData } = this.#parts;
    const [table, column] = splitName(drop.name);
    if (column === undefined) {
      db.prepare("DELETE FROM _patina_tombstones WHERE tbl = ? AND hlc < ?").run(table, drop.before);
    }
    // The SQLite table itself is removed only if its name has not been reused (`isDropped`).
    if (column === undefined && drop.isDropped) {
      // Rows that are left belong to a later table of the same name, so they are kept as unknown rows.
      if (rows !== undefined) moveTableOut(db, rows.table, unknownData);
      for (const sideTable of ROW_DATA)
        db.prepare(`DELETE FROM ${sideTable} WHERE tbl = @table AND key NOT IN (${REMAINING_KEYS})`).run({ table });
      db.prepare("DELETE FROM _patina_hidden WHERE tbl = ?").run(table);
      this.hasErasedTable = true;
    }
    writeMeta(db, ERASED, [...erasedIn(db), dropId(drop)].join(","));
    this.#pending.shift();
  }
}
