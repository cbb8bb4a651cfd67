/**
 * Runs a user's SQL statements, and works out which of the touched rows have really changed. For example,
 * `UPDATE t SET n = n` touches every row, but leaves nothing to replicate. The SQL has already overwritten the old
 * values, so each row is read once, and compared with the hash in its previous clock.
 */
import { AppError, must, type Statement } from "@patina/base";
import type { Origins } from "../log/origins.ts";
import { hasOtherSpellings, isSameSpelling } from "../rows/key-spellings.ts";
import { isUnchanged, type NeedsStamp, type PendingRow, unreplacedUnknownColumns } from "../rows/pending-row.ts";
import { type HashedClock, UNSTAMPED } from "../rows/row-clock.ts";
import { changedColumns, type StoredRow, type TableRows } from "../rows/rows.ts";
import { encodeState } from "../rows/state-codec.ts";
import { assertUnicode } from "../rows/unicode.ts";
import { bindable } from "../sql/parameters.ts";
import type { Capture, TouchedRow } from "./capture.ts";
import type { StatementCache } from "./statement-cache.ts";
import type { WriteCounter } from "./write-counter.ts";

/**
 * The most bytes of changed rows that are read into memory. It is far above a transaction's size limit, so that most
 * oversized transactions get the regular error, which states their exact size.
 */
const READ_BYTES_MAX = 32 << 20;

/** Limits the cost of a transaction that runs on the main thread. */
interface Budget {
  /** Whether the transaction has run out of time. It is checked before each statement. */
  readonly isLate: () => boolean;
  readonly counter: WriteCounter;
}

export class CapturedWrites {
  readonly #capture: Capture;
  readonly #statements: StatementCache;
  readonly #origins: Pick<Origins, "originOf">;
  readonly #tables: ReadonlyMap<string, TableRows>;
  readonly #needsStamp: NeedsStamp;

  constructor(
    capture: Capture,
    statements: StatementCache,
    origins: Pick<Origins, "originOf">,
    tables: ReadonlyMap<string, TableRows>,
    needsStamp: NeedsStamp,
  ) {
    this.#capture = capture;
    this.#statements = statements;
    this.#origins = origins;
    this.#tables = tables;
    this.#needsStamp = needsStamp;
  }

  /** Call it before a transaction begins. */
  confirmTriggers(): void {
    this.#capture.confirmTriggers();
  }

  /**
   * Runs the statements, and returns the rows that they changed. Throws SQLite's errors, or `sql-deadline` if the
   * budget is exceeded. The caller must then roll back.
   */
  run(statements: readonly Statement[], budget?: Budget): { pending: PendingRow[]; rowsAffected: number[] } {
    const rowsAffected: number[] = [];
    let touched;
    budget?.counter.beginTransaction();
    this.#capture.start();
    try {
      for (const statement of statements) {
        if (budget?.isLate() === true) throw new AppError("sql-deadline", "the transaction has used up its time");
        rowsAffected.push(this.#runStatement(statement, budget?.counter));
      }
    } finally {
      touched = this.#capture.take();
    }
    return { pending: this.#pendingRows(touched), rowsAffected };
  }

  #runStatement(statement: Statement, counter: WriteCounter | undefined): number {
    counter?.beginStatement(statement);
    const { compiled, table, parameters, checkPlan } = this.#statements.get(statement, counter);
    this.#capture.ensureTriggers(table);
    for (const value of Object.values(statement.params)) assertUnicode(value, "a parameter");
    const values = bindable({
      sql: statement.sql,
      params: parameters.valuesOf(statement.params, statement.typed === true),
    });
    // For a statement with a budget, this throws if SQLite's plan would do work that cannot be counted.
    checkPlan?.(values);
    return compiled.run(...values).changes;
  }

  #pendingRows(touched: readonly TouchedRow[]): PendingRow[] {
    let bytes = 0;
    return touched.flatMap((it) => {
      if (bytes > READ_BYTES_MAX) {
        const message = `the transaction changes more than ${READ_BYTES_MAX} bytes of rows`;
        throw new AppError("transaction-too-large", message, { hint: "Split it into smaller transactions." });
      }
      const row = this.#readIfChanged(it);
      bytes += row?.state?.length ?? 0;
      return row ?? [];
    });
  }

  /** Returns the changed row, or undefined if nothing changed. It also repairs columns that a REPLACE has reset. */
  #readIfChanged(reported: TouchedRow): PendingRow | undefined {
    const { table } = reported;
    const rows = must(this.#tables.get(table.name), `statements for ${table.name}`);
    const touched = hasOtherSpellings(reported.key, table) ? keepSpelling(rows, reported) : reported;
    const { key, keyBytes } = touched;
    const rowNow = rows.read(key, keyBytes);
    if (rowNow === undefined) return pendingDeletion(rows, touched);
    return this.#pendingUpsert(rows, touched, restoreHiddenColumns(rows, touched, rowNow));
  }

  #pendingUpsert(rows: TableRows, touched: TouchedRow, rowNow: StoredRow): PendingRow | undefined {
    const { table, key, keyBytes } = touched;
    const { values } = rowNow;
    const oldMetadata = rowBeforeSql(rows, touched, rowNow);

    const unknownColumns = unreplacedUnknownColumns(rows.table, values, rowNow.unknownColumns);
    rows.assertValidUtf8(key, values);
    const encodedValues = encodeState(rows.table, values, unknownColumns);

    const oldClock = oldMetadata?.clock;
    const hasSameHash = oldClock !== undefined && isUnchanged(this.#origins, table, keyBytes, oldClock, encodedValues);
    if (hasSameHash && !this.#needsStamp(rows, key, { values, clock: oldClock })) {
      // There is nothing to replicate. If a REPLACE or a change of key has overwritten the clock, write it back.
      const hasLostClock = rowNow.clock?.hash !== oldClock.hash;
      if (hasLostClock) rows.setClock(key, oldClock);
      return undefined;
    }
    return pendingRow(rows, touched, oldMetadata, { state: encodedValues, values, unknownColumns });
  }
}

/**
 * Gives a key the spelling that it had before the transaction, even if it only had a tombstone. A member of release
 * 0.7.0 would be damaged by a second spelling. A new key stays as the SQL has written it.
 */
function keepSpelling(rows: TableRows, touched: TouchedRow): TouchedRow {
  const written = rows.spellingInTable(touched.key);
  const wasInTable = previousClock(touched, rows.read(touched.key, touched.keyBytes)) !== undefined;
  const { key, keyBytes } = wasInTable ? touched : (rows.spellingInSideTables(touched.key) ?? written ?? touched);
  if (written !== undefined && !isSameSpelling(written.keyBytes, keyBytes)) rows.respell(key);
  return { ...touched, key, keyBytes };
}

function pendingDeletion(rows: TableRows, touched: TouchedRow): PendingRow | undefined {
  const oldMetadata = rowBeforeSql(rows, touched, undefined);
  if (oldMetadata === undefined) return undefined; // The transaction created the row, and deleted it again.
  return pendingRow(rows, touched, oldMetadata, { state: undefined, values: undefined, unknownColumns: [] });
}

function pendingRow(
  rows: TableRows,
  { key, keyBytes }: TouchedRow,
  oldMetadata: RowBeforeSql | undefined,
  newRow: Pick<PendingRow, "state" | "values" | "unknownColumns">,
): PendingRow {
  // A new row may reuse the key of a deleted one.
  const tombstone = oldMetadata === undefined ? rows.tombstone(keyBytes) : undefined;
  return {
    rows,
    key,
    keyBytes,
    before: oldMetadata?.clock,
    state: newRow.state,
    values: newRow.values,
    unknownColumns: newRow.unknownColumns,
    todo: "stamp", // The SQL has already written the values, so only the timestamp is left to set.
    hlc: undefined,
    epoch: oldMetadata?.clock.epoch ?? tombstone?.epoch ?? 0, // The count of owner changes survives even a deletion.
    hasTombstone: tombstone !== undefined,
    appBefore: oldMetadata?.app,
    ownerBefore: oldMetadata?.owner,
  };
}

/**
 * A hidden column must keep its data, but SQLite's REPLACE resets every column that the statement does not name. This
 * writes the saved values back, and returns the row with them.
 */
function restoreHiddenColumns(rows: TableRows, touched: TouchedRow, row: StoredRow): StoredRow {
  const { key, hiddenBefore, isMovedHere } = touched;
  if (hiddenBefore === undefined) return row;
  if (isMovedHere) return row; // This is another row, whose key the SQL has changed to this one.
  // There is one saved value for each hidden column, in the order of the table's columns.
  const remaining = [...hiddenBefore];
  const values = rows.table.values.map(({ isHidden }, i) => (isHidden ? remaining.shift() : row.values[i]) ?? null);
  const changed = changedColumns(row.values.slice(0, values.length), values);
  // `UNSTAMPED` is a placeholder: such a row gets its timestamp later in this transaction.
  if (changed.length > 0) rows.update(key, changed, values, row.clock ?? UNSTAMPED);
  return { ...row, values };
}

/** The old hash detects a change, the old owner authorises the write, and the old app is affected by it too. */
interface RowBeforeSql {
  readonly clock: HashedClock;
  readonly app: string | undefined;
  readonly owner: string | undefined;
}

/**
 * Returns the row's old metadata, or undefined for a new row. Triggers have saved whatever the SQL may have
 * overwritten, and the rest is still in the row. `rowNow` is undefined if the SQL deleted the row.
 */
function rowBeforeSql(rows: TableRows, touched: TouchedRow, rowNow: StoredRow | undefined): RowBeforeSql | undefined {
  const { key, keyBytes, appBefore, ownerBefore } = touched;
  // A row without a clock looks new. However, a peer may have sent a row with this key that did not fit the local
  // schema. Such an "unknown" row waits in a side table, and counts as the previous row.
  const unknownRow = rowNow?.clock === undefined ? rows.readUnknown(keyBytes) : undefined;
  const clock = previousClock(touched, rowNow) ?? unknownRow?.clock;

  const app = appBefore === undefined ? rows.appOf(key, rowNow?.values) : appBefore.app;
  const storedOwner = unknownRow === undefined ? rows.ownerOf(rowNow?.values) : rows.ownerOfUnknown(unknownRow);
  const owner = ownerBefore === undefined ? storedOwner : ownerBefore.owner;
  return clock === undefined ? undefined : { clock, app, owner };
}

function previousClock(touched: TouchedRow, rowNow: StoredRow | undefined): HashedClock | undefined {
  // If the SQL removed the row that had this key, a trigger has saved its clock.
  if (touched.removedClock !== undefined) return touched.removedClock;
  // An UPDATE leaves the old clock in the row. The exception is a changed key (`isMovedHere`). After
  // `SET id = 2 WHERE id = 1`, row 2 carries the clock of row 1, and has no previous clock of its own.
  return touched.isMovedHere ? undefined : rowNow?.clock;
}
