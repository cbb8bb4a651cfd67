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
import { AppRows, type ListedRows } from "./app-rows.js";
import { CachedApp } from "./cached-app.js";
import { ExcessBudget } from "./excess-budget.js";

/**
 * Above this size, the least recently used apps are evicted, and read in full at their next change. The limit can be
 * generous, because subscribers mostly hold the same rows in memory anyway.
 */
const KEPT_BYTES_MAX = 512 << 20;
const IDLE_MS = 900_000;

export class RowCache {
  readonly #database: ReplicatedDatabase;
  /** The cached apps, with the least recently used app first. */
  readonly #cached = new Map<string, CachedApp>();
  /** Eviction from the cache does not release an app's share, because routers still hold its rows. `forget` does. */
  readonly #budget = new ExcessBudget();
  #schema: string;
  #hasSchemaChanged = false;
  /** Apps that have lost their share of the budget, but whose subscribers still hold the full rows. */
  readonly #appsToShorten: string[] = [];

  constructor(database: ReplicatedDatabase) {
    this.#database = database;
    this.#schema = database.schemas.sql;
  }

  /** Returns the app's current rows, from the cache where possible. */
  listed(app: string): ListedRows & { readonly isShortened: boolean } {
    this.#clearIfSchemaChanged();
    const nowMs = monotonicMs();
    const cached = this.#refreshOrRead(app, nowMs);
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

  #refreshOrRead(app: string, nowMs: number): CachedApp {
    const cached = this.#cached.get(app);
    const budgetBytes = this.#budget.availableTo(app);
    if (cached?.tryRefresh(budgetBytes) === true) return cached;
    return new CachedApp(new AppRows(this.#database, app, budgetBytes), nowMs);
  }

  /** Charges the app's bytes beyond a free allowance (its excess). The largest apps make room if necessary. */
  #chargeBudget(app: string, rows: AppRows): void {
    this.#budget.setExcess(app, rows.excess);
    while (this.#budget.isOverdrawn) {
      const { app: largestApp } = this.#budget.largest();
      this.forget(largestApp);
      this.#appsToShorten.push(largestApp);
    }
  }

  #storeAsMostRecent(app: string, cached: CachedApp, nowMs: number): void {
    this.#cached.delete(app);
    if (!cached.isWorthCaching) return;
    this.#cached.set(app, cached);
    const wasJustReadInFull = cached.fullReadAtMs === nowMs;
    if (wasJustReadInFull) this.#evictDownToLimit();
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
  note(app: string, row: ChangedRow): void {
    const cached = this.#cached.get(app);
    const needsFullRead = cached === undefined || cached.isFasterToReadInFull;
    if (needsFullRead) this.forget(app);
    else cached.markOutdated(row);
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
    const due = this.#appsToShorten.splice(0);
    for (const [app, cached] of this.#cached) {
      if (!cached.rows.isShortened) {
        if (nowMs - cached.lastUsedAtMs > IDLE_MS) this.#cached.delete(app);
      } else if (cached.mayFitNow(nowMs, () => this.#budget.availableTo(app))) {
        due.push(app);
        this.#cached.delete(app);
      }
    }
    return due;
  }
}
