/**
 * Caches the rows of large apps. If one of an app's 5000 machines changes, `markRowChanged` remembers its key, and the
 * next call of `currentRows` reads only that row from SQLite.
 *
 * The class also limits the memory of the routers, which keep copies of the rows that this agent serves. Very large
 * apps share a budget of bytes. An app that does not fit is "shortened": its rows are served without their long values.
 */
import type { ChangedRow } from "@patina/base";
import type { ReplicatedDatabase } from "@patina/database";
import { monotonicMs } from "@patina/system";
import { AppRows, type ListedRows } from "./app-rows.js";
import { CachedApp } from "./cached-app.js";
import { ExcessBudget } from "./excess-budget.js";
import { RecentApps } from "./recent-apps.js";

export class RowCache {
  readonly #database: ReplicatedDatabase;
  /** The rows in this agent's memory. */
  readonly #cached: RecentApps;
  /** Accounts for the routers' memory. Evicting an app from `#cached` frees nothing there, so the app stays charged. */
  readonly #budget = new ExcessBudget();
  /** The apps that have lost their share of the budget, but whose full rows the routers still hold. */
  readonly #appsToShorten: string[] = [];

  constructor(database: ReplicatedDatabase) {
    this.#database = database;
    this.#cached = new RecentApps(database);
  }

  /** Reads from the cache where possible, and charges the rows to the budget. */
  currentRows(app: string): ListedRows & { readonly isShortened: boolean } {
    this.#cached.clearIfSchemaChanged();
    const nowMs = monotonicMs();
    const cached = this.#refreshOrRead(app, nowMs);
    const { rows } = cached;
    cached.lastUsedAtMs = nowMs;
    this.#chargeBudget(app, rows);
    this.#cached.storeAsMostRecent(app, cached, nowMs);
    return { ...rows.listed, isShortened: rows.isShortened };
  }

  #refreshOrRead(app: string, nowMs: number): CachedApp {
    const cached = this.#cached.get(app);
    const budgetBytes = this.#budget.availableTo(app);
    // Try to reread only the changed rows. Otherwise read all rows, shortened if they exceed `budgetBytes`.
    if (cached?.tryRefresh(budgetBytes) === true) return cached;
    return new CachedApp(new AppRows(this.#database, app, budgetBytes), nowMs);
  }

  /**
   * Charges the budget with the app's "excess", its bytes beyond a free allowance. If that overdraws the budget, the
   * largest apps lose their share, and are queued for shortening.
   */
  #chargeBudget(app: string, rows: AppRows): void {
    this.#budget.setExcess(app, rows.bytesOverAllowance);
    while (this.#budget.isOverdrawn) {
      const { app: largestApp } = this.#budget.largest();
      this.forget(largestApp);
      this.#appsToShorten.push(largestApp);
    }
  }

  /** Call this for every changed row, before anyone can read the app again. */
  markRowChanged(app: string, row: ChangedRow): void {
    const cached = this.#cached.get(app);
    const needsFullRead = cached === undefined || cached.isFasterToReadInFull;
    // The next call of `currentRows` then reads the whole app, and charges its new size to the budget.
    if (needsFullRead) this.forget(app);
    else cached.markOutdated(row);
  }

  /** Drops both the app's cached rows and its charge in the budget. */
  forget(app: string): void {
    this.#cached.evict(app);
    this.#budget.setExcess(app, 0);
  }

  /**
   * Returns whether the schema has changed since the last call. Callers must poll, because a schema can take effect
   * some time after its row has arrived, without an event.
   */
  takeSchemaChange(): boolean {
    return this.#cached.takeSchemaChange();
  }

  /**
   * Returns the apps to read again: those that no longer fit into the budget, and the shortened apps that may fit now.
   * Also evicts idle apps. Call it every second.
   */
  takeAppsToReread(): string[] {
    const nowMs = monotonicMs();
    const noLongerFitting = this.#appsToShorten.splice(0);
    const mayFitNow: string[] = [];
    for (const [app, cached] of this.#cached.entries()) {
      if (!cached.rows.isShortened) {
        this.#cached.evictIfIdle(app, cached, nowMs);
      } else if (cached.mayFitNow(nowMs, () => this.#budget.availableTo(app))) {
        mayFitNow.push(app);
        this.#cached.evict(app); // The next read then tries the full rows.
      }
    }
    return [...noLongerFitting, ...mayFitNow];
  }
}
