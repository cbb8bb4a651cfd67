/**
 * Caches the rows of large apps. If one of an app's 5000 machines changes, `note` remembers its key, and the next call
 * of `listed` reads only that row from SQLite.
 *
 * Very large apps also share a budget of bytes that may be served. An app that does not fit is "shortened": its rows
 * are served without their long values.
 */
import type { ChangedRow } from "@patina/base";
import type { ReplicatedDatabase } from "@patina/database";
import { monotonicMs } from "@patina/system";
import { AppRows, idOf, type ListedRows } from "./app-rows.js";
import { ExcessBudget } from "./excess-budget.js";

/** An app with fewer rows is not cached, and is read in full after each change. */
const KEPT_ROWS_MIN = 33;
/**
 * Above this size, the least recently used apps are evicted, and read in full at their next change. The limit can be
 * generous, because subscribers mostly hold the same rows in memory anyway.
 */
const KEPT_BYTES_MAX = 512 << 20;
const IDLE_MS = 900_000;
/** A shortened app is retried with full rows at most this often, and only if it has changed or its budget has grown. */
const TRY_WHOLE_EVERY_MS = 30_000;
/** The factor by which a shortened app's budget must grow to justify a retry. */
const BUDGET_GROWTH_FACTOR = 1.1;

interface Cached {
  readonly rows: AppRows;
  /** When the app was last read in full. */
  readonly fullReadAtMs: number;
  lastUsedAtMs: number;
  /** Whether any row has changed since `fullReadAtMs`. */
  hasChanged: boolean;
  /** The rows that have to be read again before the app is next listed. */
  readonly changed: Map<string, Pick<ChangedRow, "table" | "key">>;
}

export class RowCache {
  readonly #database: ReplicatedDatabase;
  /** The cached apps, with the least recently used app first. */
  readonly #cached = new Map<string, Cached>();
  /** Eviction from the cache does not release an app's share, because routers still hold its rows. `forget` does. */
  readonly #budget = new ExcessBudget();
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
    this.#clearIfSchemaChanged();
    const nowMs = monotonicMs();
    const cached = this.#applyChanges(app) ?? this.#readInFull(app, nowMs);
    const { rows } = cached;
    cached.lastUsedAtMs = nowMs;
    this.#chargeBudget(app, rows);
    this.#storeAsMostRecent(app, cached, nowMs);
    return { ...rows.listed, isShortened: rows.isShortened };
  }

  #clearIfSchemaChanged(): void {
    if (this.#schema === this.#database.schemas.sql) return;
    this.#schema = this.#database.schemas.sql;
    this.#hasSchemaChanged = true;
    this.#cached.clear();
  }

  /** Applies the changed rows to the app's entry. Returns undefined if the app has to be read in full. */
  #applyChanges(app: string): Cached | undefined {
    const cached = this.#cached.get(app);
    if (cached === undefined) return undefined;
    const budget = this.#budget.availableTo(app);
    for (const [id, { table, key }] of cached.changed) {
      if (!cached.rows.update(table, key, budget)) return undefined;
      cached.changed.delete(id);
    }
    return cached;
  }

  #readInFull(app: string, fullReadAtMs: number): Cached {
    const rows = new AppRows(this.#database, app, this.#budget.availableTo(app));
    return { rows, fullReadAtMs, lastUsedAtMs: fullReadAtMs, hasChanged: false, changed: new Map() };
  }

  /** Charges the app's bytes beyond a free allowance (its excess). The largest apps make room if necessary. */
  #chargeBudget(app: string, rows: AppRows): void {
    this.#budget.setExcess(app, rows.excess);
    while (this.#budget.isOverdrawn) {
      const { app: largestApp } = this.#budget.largest();
      this.forget(largestApp);
      this.#displaced.push(largestApp);
    }
  }

  #storeAsMostRecent(app: string, cached: Cached, nowMs: number): void {
    this.#cached.delete(app);
    // A shortened app is kept even if it has few rows, so that `takeDue` can retry it.
    const isWorthCaching = cached.rows.size >= KEPT_ROWS_MIN || cached.rows.isShortened;
    if (!isWorthCaching) return;
    this.#cached.set(app, cached);
    const isNewEntry = cached.fullReadAtMs === nowMs;
    if (isNewEntry) this.#evictDownToLimit();
  }

  #evictDownToLimit(): void {
    let bytes = 0;
    for (const { rows } of this.#cached.values()) bytes += rows.bytes;
    for (const [app, { rows }] of this.#cached) {
      if (bytes <= KEPT_BYTES_MAX) return;
      this.#cached.delete(app);
      bytes -= rows.bytes;
    }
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

  /** Drops the app's rows and its share of the budget. The next call of `listed` reads and charges it afresh. */
  forget(app: string): void {
    this.#cached.delete(app);
    this.#budget.setExcess(app, 0);
  }

  /**
   * Returns whether the schema has changed since the last call. Callers must poll, because a schema can take effect
   * some time after its row has arrived, without an event.
   */
  takeSchemaChange(): boolean {
    this.#clearIfSchemaChanged();
    const hasChanged = this.#hasSchemaChanged;
    this.#hasSchemaChanged = false;
    return hasChanged;
  }

  /**
   * Returns the apps that must be read again because they may fit now, or no longer fit. It also evicts idle apps. Call
   * it every second.
   */
  takeDue(): string[] {
    const nowMs = monotonicMs();
    const due = this.#displaced.splice(0);
    for (const [app, cached] of this.#cached) {
      if (!cached.rows.isShortened) {
        if (nowMs - cached.lastUsedAtMs > IDLE_MS) this.#cached.delete(app);
      } else if (this.#mayFitNow(app, cached, nowMs)) {
        due.push(app);
        this.#cached.delete(app);
      }
    }
    return due;
  }

  /** Whether a shortened app is worth another attempt with its full rows. */
  #mayFitNow(app: string, { rows, fullReadAtMs, hasChanged }: Cached, nowMs: number): boolean {
    if (nowMs - fullReadAtMs <= TRY_WHOLE_EVERY_MS) return false;
    if (hasChanged) return true;
    // `exceededBudget` is set if the app was shortened only because other apps had used up the budget.
    const { exceededBudget } = rows;
    return exceededBudget !== undefined && this.#budget.availableTo(app) > exceededBudget * BUDGET_GROWTH_FACTOR;
  }
}
