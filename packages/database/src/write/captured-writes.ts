/**
 * Runs a user's SQL statements, and works out which rows they have changed. Triggers (`Capture`) report the touched
 * keys, and each of those rows is then read once and compared with its previous hash. Rows that really changed are
 * returned as pending rows, which `LocalWriter` turns into a replicated change.
 */
import { AppError, must, type SqlValue, type Statement } from "@patina/base";
import type { Capture, TouchedRow } from "./capture.js";
import type { Origins } from "../log/origins.js";
import { unknownColumnsLeft, isUnchanged, type NeedsStamp, type PendingRow } from "../rows/pending-row.js";
import { encodeState } from "../rows/row-codec.js";
import { changedColumns, type StoredRow, type TableRows, UNSTAMPED } from "../rows/rows.js";
import { assertUnicode } from "../rows/unicode.js";
import { bindable } from "../sql/parameters.js";
import type { StatementCache } from "./statement-cache.js";
import type { WriteCounter } from "./write-counter.js";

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
    this.#needsStamp = needsStamp;
    this.#capture = capture;
    this.#statements = statements;
    this.#origins = origins;
    this.#tables = tables;
  }

  /** Call it before a transaction begins. */
  prepare(): void {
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

  #pendingRows(touched: readonly TouchedRow[]): PendingRow[] {
    let bytes = 0;
    return touched.flatMap((it) => {
      if (bytes > READ_BYTES_MAX) {
        throw new AppError(
          "transaction-too-large",
          `the transaction changes more than ${READ_BYTES_MAX} bytes of rows`,
          {
            hint: "Split it into smaller transactions.",
          },
        );
      }
      const row = this.#pendingRow(it);
      bytes += row?.state?.length ?? 0;
      return row ?? [];
    });
  }

  #runStatement(statement: Statement, counter: WriteCounter | undefined): number {
    counter?.beginStatement(statement);
    const { compiled, table, checkPlan } = this.#statements.get(statement, counter);
    this.#capture.watch(table);
    for (const value of Object.values(statement.params)) assertUnicode(value, "a parameter");
    const values = bindable(statement);
    // For a statement with a budget, this throws if SQLite's plan would do work that cannot be counted.
    checkPlan?.(values);
    return compiled.run(...values).changes;
  }

  /** The row after the SQL; undefined if it did not change. */
  #pendingRow(touched: TouchedRow): PendingRow | undefined {
    const { table, key, keyBytes, gone, isMovedHere, appBefore, ownerWas } = touched;
    const rows = must(this.#tables.get(table.name), `statements for ${table.name}`);
    const row = withHidden(rows, touched, rows.read(key, keyBytes));
    // The key may have had a row that did not fit the schema, and was therefore stored outside the table.
    const unknownRow = row?.clock === undefined ? rows.readUnknown(keyBytes) : undefined;
    // Find the clock (timestamp and hash) that this key had before the SQL ran. The triggers saved it as `gone` if the
    // row was deleted. An updated row still carries it, unless the row came from another key.
    const before = gone ?? (isMovedHere ? undefined : row?.clock) ?? unknownRow?.clock;
    // The triggers report the previous app and owner only if those may have changed.
    const app = appBefore === undefined ? rows.appOf(key, row?.values) : appBefore.app;
    const appWas = before === undefined ? undefined : app;
    const storedOwner = unknownRow === undefined ? rows.ownerOf(row?.values) : rows.ownerOfUnknown(unknownRow);
    const owner = ownerWas === undefined ? storedOwner : ownerWas.owner;
    const ownerBefore = before === undefined ? undefined : owner;
    // The row was created and deleted again within the transaction.
    if (row === undefined && before === undefined) return undefined;
    const after = row && this.#encodeResult(row, rows, key);
    const hasSameValues = row && after && before && isUnchanged(this.#origins, table, keyBytes, before, after.state);
    if (
      hasSameValues === true &&
      row &&
      before &&
      !this.#needsStamp(rows, key, { values: row.values, clock: before })
    ) {
      // The values are unchanged. Restore the old clock if a REPLACE cleared it, or if the row came from another key.
      if (row.clock?.hash !== before.hash) rows.stamp(key, before);
      return undefined;
    }
    const tombstone = before === undefined ? rows.tombstone(keyBytes) : undefined;
    return {
      rows,
      key,
      keyBytes,
      before,
      state: after?.state,
      values: row?.values,
      unknownColumns: after?.unknownColumns ?? [],
      todo: "stamp", // The SQL has already written the values, so only the timestamp is left to set.
      hlc: undefined,
      epoch: before?.epoch ?? tombstone?.epoch ?? 0,
      hasTombstone: tombstone !== undefined,
      appBefore: appWas,
      ownerBefore,
    };
  }

  #encodeResult(
    row: StoredRow,
    rows: TableRows,
    key: readonly SqlValue[],
  ): Pick<PendingRow, "unknownColumns"> & { state: Uint8Array } {
    rows.assertText(key, row.values);
    const unknownColumns = unknownColumnsLeft(rows.table, row.values, row.unknownColumns);
    return { state: encodeState(rows.table, row.values, unknownColumns), unknownColumns };
  }
}

/** Gives a replaced row the hidden columns of the row that was there before. */
function withHidden(rows: TableRows, touched: TouchedRow, row: StoredRow | undefined): StoredRow | undefined {
  const { key, hiddenWas, isMovedHere } = touched;
  if (row === undefined || hiddenWas === undefined || isMovedHere) return row;
  // `hiddenWas` has one value for each hidden column, in the order of `table.values`.
  const remainingHiddenValues = [...hiddenWas];
  const values = rows.table.values.map(
    ({ isHidden }, i) => (isHidden ? remainingHiddenValues.shift() : row.values[i]) ?? null,
  );
  const changed = changedColumns(row.values.slice(0, values.length), values);
  if (changed.length > 0) rows.update(key, changed, values, row.clock ?? UNSTAMPED);
  return { ...row, values };
}
