/**
 * A replica that was away for long may still have rows that its peers have deleted, and whose tombstones they have
 * purged. The caller recognises such rows by comparing with a peer. This class scans all live rows in batches, and
 * removes those that the caller identifies. The removed rows leave no tombstones here either.
 */
import type { ChangedRow, SqlValue } from "@patina/base";
import type { Engine, DatabaseContext } from "../engine.ts";
import { keepCopyIfOwn } from "../rows/kept-rows.ts";
import { deleteOwnershipMark } from "../rows/ownership-marks.ts";
import { decodeKey, encodeKey } from "../rows/row-codec.ts";
import { clockOf, type HashedClock } from "../rows/row-clock.ts";
import { quoteName } from "../sql/tokens.ts";
import { CLOCK_COLUMNS, type Table } from "../tables/layout.ts";
import { keyOrder, keyRange } from "../rows/key-sql.ts";

export interface LiveRow {
  readonly table: string;
  readonly key: Uint8Array;
  readonly clock: HashedClock;
}

/** A table to scan. Its query returns the key columns, followed by the row's clock (its timestamp and hash). */
interface Source {
  readonly isInSchema: boolean;
  readonly sqlName: string;
  readonly keyColumns: readonly string[];
  readonly clockColumns: string;
  toRow(cells: readonly SqlValue[], clock: HashedClock): LiveRow;
}

/** The rows of all tables that the schema lacks share one table, which is keyed by table name and encoded key. */
const UNKNOWN_TABLES: Source = {
  isInSchema: false,
  sqlName: "_patina_aside",
  keyColumns: ["tbl", "key"],
  clockColumns: "epoch, hlc, origin, version, hash",
  toRow: (cells, clock) => ({ table: cells[0] as string, key: cells[1] as Uint8Array, clock }),
};

function schemaTable({ name, rowsTable, key }: Table): Source {
  return {
    isInSchema: true,
    sqlName: quoteName(rowsTable),
    keyColumns: key,
    clockColumns: CLOCK_COLUMNS.join(),
    toRow: (cells, clock) => ({ table: name, key: encodeKey(cells.slice(0, key.length)), clock }),
  };
}

export class RowSweep {
  /** Gives access to the tables of one schema. A schema change replaces it and moves rows, and so needs a new sweep. */
  readonly engine: Engine;
  readonly #context: DatabaseContext;
  readonly #remainingTables: Source[];
  /** The key of the last row scanned in the current table. It is empty at the start of a table. */
  #lastKey: readonly SqlValue[] = [];

  constructor(context: DatabaseContext) {
    this.#context = context;
    this.engine = context.engine;
    const schemaTables = Array.from(this.engine.rows.values(), ({ table }) => schemaTable(table));
    this.#remainingTables = [...schemaTables, UNKNOWN_TABLES];
  }

  get isDone(): boolean {
    return this.#remainingTables.length === 0;
  }

  /**
   * Processes one batch, and returns the removed rows of known tables. If it throws, the next call repeats the batch.
   */
  sweepNextBatch(rowsMax: number, isDeleted: (row: LiveRow) => boolean): ChangedRow[] {
    const [source] = this.#remainingTables;
    if (source === undefined) return [];
    const { guard } = this.#context;
    const keyLength = source.keyColumns.length;
    const batch = guard.read(() => this.#readBatch(source, rowsMax));

    const deleted: LiveRow[] = [];
    for (const cells of batch) {
      const clock = clockOf(cells, keyLength);
      // A row without a clock was inserted directly into the file, so no peer can have deleted it.
      if (clock === undefined) continue;
      const row = source.toRow(cells, clock);
      if (isDeleted(row)) deleted.push(row);
    }
    const remove = (): ChangedRow[] => deleted.flatMap((row) => this.#remove(row, source));
    const changed = deleted.length === 0 ? [] : guard.write(() => this.engine.transactions.run("NORMAL", remove));

    // A batch that is not full was the table's last.
    const endOfFullBatch = batch[rowsMax - 1];
    if (endOfFullBatch === undefined) this.#remainingTables.shift();
    this.#lastKey = endOfFullBatch?.slice(0, keyLength) ?? [];
    return changed;
  }

  /** Runs a query such as `SELECT id, clock… FROM t WHERE (id) > (?) ORDER BY id LIMIT 500`. */
  #readBatch({ sqlName, keyColumns, clockColumns }: Source, rowsMax: number): SqlValue[][] {
    const key = keyColumns.map(quoteName).join();
    const where = this.#lastKey.length === 0 ? "" : `WHERE ${keyRange(keyColumns, ">")}`;
    const sql = `SELECT ${key}, ${clockColumns} FROM ${sqlName} ${where} ORDER BY ${keyOrder(keyColumns)} LIMIT ${rowsMax}`;
    const statement = this.#context.plain.prepare(sql).raw().safeIntegers(true);
    return statement.all(...this.#lastKey) as SqlValue[][];
  }

  /** Removes the row together with its ownership records, and subtracts its hash from the digest. */
  #remove({ table, key: keyBytes, clock }: LiveRow, { isInSchema }: Source): ChangedRow[] {
    const { plain, digest, unknownData, owners } = this.#context;
    digest.add(table, keyBytes, -clock.hash);
    deleteOwnershipMark(plain, table, keyBytes);
    owners.conflictLog.clearContested(plain, table, keyBytes);
    const rows = isInSchema ? this.engine.rows.get(table) : undefined;
    if (rows === undefined) {
      unknownData.rows.drop(plain, table, keyBytes);
      return [];
    }
    const key = decodeKey(keyBytes, keyBytes.length);
    const stored = rows.read(key, keyBytes);
    // If the row belongs to this worker, save a copy, so that a mistaken removal can be undone.
    keepCopyIfOwn(plain, owners.self.worker, { rows, key, keyBytes, stored });
    const appBefore = rows.appOf(key, stored?.values);
    // Record the deletion as a change of the row's app. Its exact time is lost, but was later than the row's timestamp.
    rows.recordIfRowLeftApp(appBefore, undefined, clock.hlc + 1n);
    rows.delete(key);
    rows.resetUnknownData(keyBytes);
    return [{ table, key, kind: "delete", appBefore, app: undefined }];
  }
}
