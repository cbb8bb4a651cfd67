/**
 * Erases the data of tables and columns that an operator has removed with `patina schema drop`. It runs in small
 * batches during the database's maintenance. Erasing a column changes each row's hash, so members cannot compare
 * digests until they have finished, and each reports its own progress.
 *
 * The drops are handled one after another, each in three steps:
 *
 * 1. Erase the data in the table's regular rows.
 * 2. Erase it in the unknown rows, which do not fit this member's schema and are kept in a side table.
 * 3. Remove the SQLite table if the whole table was dropped, and record the drop as finished.
 *
 * If a dropped name is in use again, only data from before the drop is erased.
 */
import type { Database } from "@patina/sqlite";
import { BatchEraser, type EraserParts } from "./erase-batch.ts";
import { moveTableOut } from "./move-data.ts";
import { splitName } from "../rows/dropped-names.ts";
import type { TableRows } from "../rows/rows.ts";
import { readMeta, writeMeta } from "../tables/layout.ts";
import { type Drop, type Drops, readDrops } from "../tables/schema-history.ts";

/** The key in `_patina_meta` under which the finished drops are listed. */
const ERASED = "erased";

/** The internal tables with per-row data, which is deleted together with a dropped table's rows. */
const PER_ROW_TABLES = ["_patina_extras", "_patina_marks", "_patina_doubtful"];
/** The keys that still need that data, because they have an unknown row (`_patina_aside`) or a record of deletion. */
const REMAINING_KEYS =
  "SELECT key FROM _patina_aside WHERE tbl = @table UNION ALL SELECT key FROM _patina_tombstones WHERE tbl = @table";

export class Eraser {
  readonly #parts: EraserParts;
  readonly #batches: BatchEraser;
  /** The unfinished drops that can be erased now. Any others are waiting for the schema. */
  readonly #pending: Drop[];
  /** The schema here still shows a dropped name, because this member could not adopt the schema that hides it. */
  readonly #isWaitingForSchema: boolean;
  /** How far the first pending drop has got. */
  #phase: "regular-rows" | "unknown-rows" = "regular-rows";
  /** The last key that the previous batch handled. It is undefined at the start of each phase. */
  #lastKey: Uint8Array | undefined;
  /** Set after a table was dropped. The caller must then rebuild all prepared statements, and this object too. */
  hasErasedTable = false;

  constructor(parts: EraserParts, drops: Drops) {
    this.#parts = parts;
    this.#batches = new BatchEraser(parts);
    const finishedIds = readFinishedDropIds(parts.db);
    const unfinishedDrops = drops.names.filter((it) => !finishedIds.includes(dropId(it)));
    this.#pending = unfinishedDrops.filter((drop) => canEraseNow(drop, drops.isAdopted, parts.rows));
    this.#isWaitingForSchema = this.#pending.length < unfinishedDrops.length;
    // Forget finished drops that the history no longer lists, for example because the name was dropped again.
    const stillListedIds = finishedIds.filter((id) => drops.names.some((it) => dropId(it) === id));
    if (stillListedIds.length < finishedIds.length) writeMeta(parts.db, ERASED, stillListedIds.join(","));
  }

  /** Whether `sweep` has work to do now. */
  get isDue(): boolean {
    return this.#pending.length > 0;
  }

  /** Whether all dropped data is erased. A drop that is waiting for the schema is neither due nor done. */
  get isDone(): boolean {
    return !this.isDue && !this.#isWaitingForSchema;
  }

  /** Erases up to `rowsMax` rows. Call it inside a transaction of its connection. */
  sweep(rowsMax: number): void {
    const [drop] = this.#pending;
    if (drop === undefined) return;
    const batch = { after: this.#lastKey, rowsMax };
    const keys =
      this.#phase === "regular-rows"
        ? this.#batches.eraseRegularRows(drop, batch)
        : this.#batches.eraseUnknownRows(drop, batch);
    this.#lastKey = keys.at(-1);
    if (keys.length === rowsMax) return;
    // A batch that is not full ends the phase.
    this.#lastKey = undefined;
    if (this.#phase === "regular-rows") {
      this.#phase = "unknown-rows";
      return;
    }
    this.#finish(drop);
    this.#phase = "regular-rows";
  }

  #finish(drop: Drop): void {
    const { db } = this.#parts;
    const [table, column] = splitName(drop.name);
    const isWholeTable = column === undefined;
    if (isWholeTable) {
      const { before: droppedAt, isDropped: isNameStillUnused } = drop;
      db.prepare("DELETE FROM _patina_tombstones WHERE tbl = ? AND hlc < ?").run(table, droppedAt);
      if (isNameStillUnused) this.#removeSqliteTable(table);
    }
    writeMeta(db, ERASED, [...readFinishedDropIds(db), dropId(drop)].join(","));
    this.#pending.shift();
  }

  #removeSqliteTable(table: string): void {
    const { db, unknownData } = this.#parts;
    const rows = this.#parts.rows.get(table);
    // Any remaining rows were written after the drop, for a new table of the same name that this member's schema does
    // not have. They are kept as unknown rows.
    if (rows !== undefined) moveTableOut(db, rows.table, unknownData);
    for (const sideTable of PER_ROW_TABLES)
      db.prepare(`DELETE FROM ${sideTable} WHERE tbl = @table AND key NOT IN (${REMAINING_KEYS})`).run({ table });
    db.prepare("DELETE FROM _patina_hidden WHERE tbl = ?").run(table);
    this.hasErasedTable = true;
  }
}

/**
 * Suppose that `machines.zone` was dropped, but users still see a column of that name. Under the latest schema, it must
 * be a new column, so the old values can be erased. Under an outdated schema, it may be the old column, which stays.
 */
function canEraseNow({ name }: Drop, hasLatestSchema: boolean, tables: ReadonlyMap<string, TableRows>): boolean {
  return hasLatestSchema || !isShown(tables, name);
}

/** Whether users can see the table or `table.column` of this name. */
function isShown(tables: ReadonlyMap<string, TableRows>, name: string): boolean {
  const [tableName, column] = splitName(name);
  const table = tables.get(tableName)?.table;
  if (table === undefined || table.isHidden) return false;
  return column === undefined || table.writable.has(column);
}

/** Identifies a drop in the list of finished drops. The timestamp distinguishes two drops of the same name. */
function dropId({ name, before }: Drop): string {
  return `${name}@${before}`;
}

function readFinishedDropIds(db: Database): string[] {
  return (readMeta(db, ERASED) ?? "").split(",").filter((id) => id !== "");
}

/**
 * Returns the tables affected by drops that `later` knows and that `earlier` has not finished erasing. In these tables,
 * the same version of a row can differ between the two databases.
 */
export function tablesErasedSince(earlier: Database, later: Database): string[] {
  const finishedIds = readFinishedDropIds(earlier);
  return readDrops(later).names.flatMap((drop) => {
    if (finishedIds.includes(dropId(drop))) return [];
    const [table] = splitName(drop.name);
    return table;
  });
}

/** Whether dropped data is still being erased. Until that is finished, the rows match those of no other member. */
export function isErasing(db: Database): boolean {
  // Comparing a database with itself gives the drops that it knows of, but has not finished.
  return tablesErasedSince(db, db).length > 0;
}
