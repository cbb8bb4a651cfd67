/**
 * An agent caches the machine rows of large apps, so that after a write it reads only the changed rows from SQLite.
 * This is one app's entry in that cache: its rows, and the keys of those that have changed since they were read.
 *
 * Large apps share a budget of bytes. An app that does not fit is "shortened": its rows lack their long values.
 */
import type { ChangedRow } from "@patina/base";
import { type AppRows, idOf } from "./app-rows.js";

/** An app with fewer rows is cached only if it is shortened. Otherwise, all its rows are read after each change. */
const KEPT_ROWS_MIN = 33;
/** The shortest interval between attempts to read a shortened app with its long values. */
const TRY_WHOLE_EVERY_MS = 30_000;
/** The factor by which a shortened app's budget must grow to justify a retry. */
const BUDGET_GROWTH_FACTOR = 1.1;

export class CachedApp {
  readonly rows: AppRows;
  readonly fullReadAtMs: number;
  lastUsedAtMs: number;
  #hasChangedSinceFullRead = false;
  readonly #outdatedRows = new Map<string, Pick<ChangedRow, "table" | "key">>();

  constructor(rows: AppRows, nowMs: number) {
    this.rows = rows;
    this.fullReadAtMs = nowMs;
    this.lastUsedAtMs = nowMs;
  }

  /** A shortened app is kept even if it has few rows, so that it can be retried with its long values. */
  get isWorthCaching(): boolean {
    return this.rows.size >= KEPT_ROWS_MIN || this.rows.isShortened;
  }

  /**
   * A full read fetches all rows in bulk, which is about twice as fast per row. It is chosen once the outdated rows
   * exceed half of the rows by a margin of `KEPT_ROWS_MIN`.
   */
  get isFasterToReadInFull(): boolean {
    return this.#outdatedRows.size > KEPT_ROWS_MIN + this.rows.size / 2;
  }

  markOutdated({ table, key }: ChangedRow): void {
    this.#hasChangedSinceFullRead = true;
    this.#outdatedRows.set(idOf(table, key), { table, key });
  }

  /** Reads the outdated rows again. Returns false if the app has to be read in full instead. */
  tryRefresh(budgetBytes: number): boolean {
    for (const [id, { table, key }] of this.#outdatedRows) {
      if (!this.rows.tryRereadRow(table, key, budgetBytes)) return false;
      this.#outdatedRows.delete(id);
    }
    return true;
  }

  /** Whether a shortened app is worth another attempt with its long values. */
  mayFitNow(nowMs: number, budgetBytes: () => number): boolean {
    if (nowMs - this.fullReadAtMs <= TRY_WHOLE_EVERY_MS) return false;
    if (this.#hasChangedSinceFullRead) return true; // The app may have shrunk.
    // `exceededBudget` is set if the app was shortened only because other apps had used up the budget.
    const { exceededBudget } = this.rows;
    return exceededBudget !== undefined && budgetBytes() > exceededBudget * BUDGET_GROWTH_FACTOR;
  }
}
