/**
 * Scans all live rows in batches, and removes those that the caller identifies as deleted. This is the last step of a
 * full merge with a peer that has deleted rows and already purged their tombstones (see `merges.ts`). The removed rows
 * leave no tombstones here either.
 */
import type { ChangedRow, SqlValue } from "@patina/base";
import type { Engine, DatabaseContext } from "../engine.js";
import { keepIfOwn } from "../rows/kept-rows.js";
import { dropMark } from "../rows/ownership-marks.js";
import { decodeKey, encodeKey } from "../rows/row-codec.js";
import { clockOf, type HashedClock } from "../rows/rows.js";
import { quoteName } from "../sql/tokens.js";
import { CLOCK_COLUMNS } from "../tables/layout.js";

export interface LiveRow {
  readonly table: string;
  readonly key: Uint8Array;
  readonly clock: HashedClock;
}

export class RowSweep {
  /** The engine for which the sweep was started. A schema change moves rows between tables, and needs a new sweep. */
  readonly engine: Engine;
  readonly #context: DatabaseContext;
  /** The tables that remain to be scanned. Undefined stands for the rows of unknown tables. */
  readonly #remainingTables: (string | undefined)[];
  /** The key of the last row scanned in the current table. It is empty at the start of a table. */
  #lastKey: readonly SqlValue[] = [];

  constructor(context: DatabaseContext) {
    this.#context = context;
    this.engine = context.engine;
    this.#remainingTables = [...this.engine.rows.keys(), undefined];
  }

  get isDone(): boolean {
    return this.#remainingTables.length === 0;
  }

  /**
   * Processes one batch, and returns the removed rows of known tables. If it throws, the next call repeats the batch.
   */
  next(rowsMax: number, isDeleted: (row: LiveRow) => boolean): ChangedRow[] {
    if (this.isDone) return [];
    const { plain, guard } = this.#context;
    // `table` is undefined for the rows of unknown tables. Those are in `_patina_aside`, keyed by table name and
    // encoded key. Both queries return the key columns, followed by the row's clock (its timestamp and hash).
    const table = this.engine.rows.get(this.#remainingTables[0] ?? "")?.table;
    const keyColumns = table?.key.map(quoteName) ?? ["tbl", "key"];
    const from =
      table === undefined
        ? "epoch, hlc, origin, version, hash FROM _patina_aside"
        : `${CLOCK_COLUMNS.join()} FROM ${quoteName(table.rowsTable)}`;
    const where =
      this.#lastKey.length === 0 ? "" : `WHERE (${keyColumns.join()}) > (${keyColumns.map(() => "?").join()})`;
    const sql = `SELECT ${keyColumns.join()}, ${from} ${where} ORDER BY ${keyColumns.join()} LIMIT ${rowsMax}`;
    const batch = guard.read(
      () =>
        plain
          .prepare(sql)
          .raw()
          .safeIntegers(true)
          .all(...this.#lastKey) as SqlValue[][],
    );
    const deleted: LiveRow[] = [];
    for (const values of batch) {
      const clock = clockOf(values, keyColumns.length);
      // A row without a clock was inserted directly into the file, so no peer can have deleted it.
      if (clock === undefined) continue;
      const row =
        table === undefined
          ? { table: values[0] as string, key: values[1] as Uint8Array, clock }
          : { table: table.name, key: encodeKey(values.slice(0, keyColumns.length)), clock };
      if (isDeleted(row)) deleted.push(row);
    }
    const remove = (): ChangedRow[] => deleted.flatMap((row) => this.#remove(row, table !== undefined));
    const changed = deleted.length === 0 ? [] : guard.write(() => this.engine.transactions.run("NORMAL", remove));
    // A batch that is not full was the table's last.
    this.#lastKey = batch[rowsMax - 1]?.slice(0, keyColumns.length) ?? [];
    if (this.#lastKey.length === 0) this.#remainingTables.shift();
    return changed;
  }

  #remove({ table, key: keyBytes, clock }: LiveRow, isKnown: boolean): ChangedRow[] {
    const { plain, digest, unknownData, owners } = this.#context;
    digest.add(table, keyBytes, -clock.hash);
    dropMark(plain, table, keyBytes);
    owners.conflictLog.clearContested(plain, table, keyBytes);
    const rows = isKnown ? this.engine.rows.get(table) : undefined;
    if (rows === undefined) {
      unknownData.rows.drop(plain, table, keyBytes);
      return [];
    }
    const key = decodeKey(keyBytes, keyBytes.length);
    const stored = rows.read(key, keyBytes);
    // If the row belongs to this worker, save a copy, so that a mistaken removal can be undone.
    keepIfOwn(plain, owners.self.worker, { rows, key, keyBytes, stored });
    const appBefore = rows.appOf(key, stored?.values);
    // The deletion's timestamp was purged with its tombstone, but it must have been later than the row's.
    rows.noteAppLeft(appBefore, undefined, clock.hlc + 1n);
    rows.delete(key);
    rows.clearUnknown(keyBytes);
    return [{ table, key, kind: "delete", appBefore, app: undefined }];
  }
}
