/**
 * Caches the rows of large apps that clients are requesting, so that after a write only the changed rows are read from
 * SQLite.
 *
 * The cache also divides a memory budget among apps with unusually large rows. Each app has a free allowance (see
 * `AppRows`), and its bytes beyond that, its "excess", are charged to the budget. An app that does not fit is
 * "shortened": its rows are served without their long values.
 */
import type { ChangedRow } from "@patina/base";
import type { ReplicatedDatabase } from "@patina/database";
import { monotonicMs } from "@patina/system";
import { AppRows, idOf, type ListedRows } from "./app-rows.js";

/** An app with fewer rows is not cached, and is read in full after each change. */
const KEPT_ROWS_MIN = 33;
/**
 * Above this size, the least recently used apps are evicted, and read in full at their next change. The limit can be
 * generous, because subscribers mostly hold the same rows in memory anyway.
 */
const KEPT_BYTES_MAX = 512 << 20;
const IDLE_MS = 900_000;
/**
 * The budget for the excess of all apps together. Once it is used up, the app with the largest excess is displaced by
 * any app that needs at most half as much.
 */
const BUDGET_BYTES = 48 << 20;
/** A shortened app is retried with full rows at most this often, and only if it has changed or its budget has grown. */
const TRY_WHOLE_EVERY_MS = 30_000;
/** The factor by which a shortened app's budget must grow to justify a retry. */
const BUDGET_GROWTH_FACTOR = 1.1;

interface Cached {
  readonly rows: AppRows;
  /** When the app was last read in full. */
  readonly readMs: number;
  usedMs: number;
  /** Whether any row has changed since `readMs`. */
  hasChanged: boolean;
  /** The rows that have to be read again before the app is next listed. */
  readonly changed: Map<string, Pick<ChangedRow, "table" | "key">>;
}

export class RowCache {
  readonly #database: ReplicatedDatabase;
  /** The cached apps, with the least recently used app first. */
  readonly #cached = new Map<string, Cached>();
  /** Each app's excess. An entry remains after the app's rows are evicted, because routers still hold those rows. */
  readonly #excess = new Map<string, number>();
  #excessBytes = 0;
  #schema: string;
  #hasSchemaChanged = false;
  /** Apps that have lost their share of the budget, but whose subscribers still hold the full rows. */
  readonly #displaced: string[] = [];

  constructor(database: ReplicatedDatabase) {
    this.#database = database;
    this.#schema = database.schemas.sql;
  }

  /** Returns the app's current rows, from the cache where possible. */
  listed(app: string): ListedRows & { readonly isShortened: boolean } {
    this.#followSchema();
    const nowMs = monotonicMs();
    const cached = this.#updated(app) ?? this.#read(app, nowMs);
    const { rows } = cached;
    cached.usedMs = nowMs;
    this.#charge(app, rows.excess);
    while (this.#excessBytes > BUDGET_BYTES) this.#displaceLargest();
    // Reinserting the app makes it the most recently used. A shortened app is always kept, so that `takeDue` can retry
    // it.
    this.#cached.delete(app);
    if (rows.size >= KEPT_ROWS_MIN || rows.isShortened) this.#cached.set(app, cached);
    // The cache's total size is checked only after an app has been read in full.
    if (cached.readMs === nowMs && this.#cached.has(app)) this.#shrink();
    return { ...rows.listed, isShortened: rows.isShortened };
  }

  /** Records that a row has changed. Call it for every changed row, before anyone can read the app again. */
  note(app: string, { table, key }: ChangedRow): void {
    const cached = this.#cached.get(app);
    // Reading row by row is about half as fast as reading in bulk, so drop the entry once half of its rows have
    // changed.
    if (cached === undefined || cached.changed.size > KEPT_ROWS_MIN + cached.rows.size / 2) return this.forget(app);
    cached.hasChanged = true;
    cached.changed.set(idOf(table, key), { table, key });
  }

  forget(app: string): void {
    this.#cached.delete(app);
    this.#charge(app, 0);
  }

  /**
   * Returns whether the schema has changed since the last call. Callers must poll, because a schema can take effect
   * some time after its row has arrived, without an event.
   */
  takeSchemaChange(): boolean {
    this.#followSchema();
    const hasChanged = this.#hasSchemaChanged;
    this.#hasSchemaChanged = false;
    return hasChanged;
  }

  #followSchema(): void {
    if (this.#schema === this.#database.schemas.sql) return;
    this.#schema = this.#database.schemas.sql;
    this.#hasSchemaChanged = true;
    this.#cached.clear();
  }

  /**
   * Returns the apps that must be read again because they may fit now, or no longer fit. It also evicts idle apps. Call
   * it every second.
   */
  takeDue(): string[] {
    const nowMs = monotonicMs();
    const due = this.#displaced.splice(0);
    for (const [app, { rows, readMs, usedMs, hasChanged }] of this.#cached) {
      const mayFit =
        rows.isShortened && nowMs - readMs > TRY_WHOLE_EVERY_MS && (hasChanged || this.#hasBudgetGrown(app, rows));
      if (mayFit) due.push(app);
      if (mayFit || (nowMs - usedMs > IDLE_MS && !rows.isShortened)) this.#cached.delete(app);
    }
    return due;
  }

  /**
   * Whether the app was shortened only because other apps had used up the budget, and noticeably more is available now.
   */
  #hasBudgetGrown(app: string, { exceededBudget }: AppRows): boolean {
    return exceededBudget !== undefined && this.#budgetFor(app) > exceededBudget * BUDGET_GROWTH_FACTOR;
  }

  #read(app: string, readMs: number): Cached {
    const rows = new AppRows(this.#database, app, this.#budgetFor(app));
    return { rows, readMs, usedMs: readMs, hasChanged: false, changed: new Map() };
  }

  /** Applies the changed rows to the app's entry. Returns undefined if the app has to be read in full. */
  #updated(app: string): Cached | undefined {
    const cached = this.#cached.get(app);
    if (cached === undefined) return undefined;
    const budget = this.#budgetFor(app);
    for (const [id, { table, key }] of cached.changed) {
      if (!cached.rows.update(table, key, budget)) return undefined;
      cached.changed.delete(id);
    }
    return cached;
  }

  /** The excess that the app may have: the unused budget, or half of the largest other app's excess if that is more. */
  #budgetFor(app: string): number {
    const unusedBytes = BUDGET_BYTES - this.#excessBytes + (this.#excess.get(app) ?? 0);
    return unusedBytes > BUDGET_BYTES / 2 ? unusedBytes : Math.max(unusedBytes, this.#largest(app).excess / 2);
  }

  #largest(except?: string): { readonly app: string; readonly excess: number } {
    let largest = { app: "", excess: 0 };
    for (const [app, excess] of this.#excess) if (app !== except && excess > largest.excess) largest = { app, excess };
    return largest;
  }

  #displaceLargest(): void {
    const { app } = this.#largest();
    this.forget(app);
    this.#displaced.push(app);
  }

  #charge(app: string, excess: number): void {
    this.#excessBytes += excess - (this.#excess.get(app) ?? 0);
    if (excess === 0) this.#excess.delete(app);
    else this.#excess.set(app, excess);
  }

  #shrink(): void {
    let bytes = 0;
    for (const { rows } of this.#cached.values()) bytes += rows.bytes;
    for (const [app, { rows }] of this.#cached) {
      if (bytes <= KEPT_BYTES_MAX) return;
      this.#cached.delete(app);
      bytes -= rows.bytes;
    }
  }
}
