/**
 * Caches the rows of large apps. If one of an app's 5000 machines changes, `markRowChanged` remembers its key, and the
 * next call of `currentRows` reads only that row from SQLite.
 *
 * The class also limits the memory of the routers, which keep copies of the rows that this agent serves. Very large
 * apps share a budget of bytes. An app that does not fit is shortened.
 */
import type { ChangedRow } from "@patina/base";
import type { ReplicatedDatabase } from "@patina/database";
import { monotonicMs } from "@patina/system";
import { AppRows, idOf, type ListedRows } from "./app-rows.ts";

/** An app with fewer rows is cached only if it is shortened. Otherwise, all its rows are read after each change. */
const KEPT_ROWS_MIN = 33;
/**
 * Above this size, the least recently used apps are evicted, and read in full at their next change. The limit can be
 * generous, because subscribers mostly hold the same rows in memory anyway.
 */
const KEPT_BYTES_MAX = 512 << 20;
const IDLE_MS = 900_000;
const BUDGET_BYTES = 48 << 20;
/** The shortest interval between attempts to read a shortened app with its long values. */
const TRY_WHOLE_EVERY_MS = 30_000;
/** The factor by which a shortened app's budget must grow to justify a retry. */
const BUDGET_GROWTH_FACTOR = 1.1;

export class RowCache {
  readonly #database: ReplicatedDatabase;
  /** The least recently used app comes first. */
  readonly #apps = new Map<string, CachedApp>();
  /** Each app's size when it was last stored, and their sum. Adding them up for each read would be quadratic. */
  readonly #bytesByApp = new Map<string, number>();
  #bytes = 0;
  #schema: string;
  #hasSchemaChanged = false;
  /** Accounts for the routers' memory. Evicting an app from `#apps` frees nothing there, so the app stays charged. */
  readonly #budget = new ExcessBudget();
  /** The apps that have lost their share of the budget, but whose full rows the routers still hold. */
  readonly #appsToShorten: string[] = [];

  constructor(database: ReplicatedDatabase) {
    this.#database = database;
    this.#schema = database.schemas.sql;
  }

  /** Reads from the cache where possible, and charges the rows to the budget. */
  currentRows(app: string): ListedRows & { readonly isShortened: boolean } {
    this.#clearIfSchemaChanged();
    const nowMs = monotonicMs();
    const cached = this.#refreshOrRead(app, nowMs);
    const { rows } = cached;
    cached.lastUsedAtMs = nowMs;
    this.#chargeBudget(app, rows);
    this.#storeAsMostRecent(app, cached, nowMs);
    return { ...rows.listed, isShortened: rows.isShortened };
  }

  #refreshOrRead(app: string, nowMs: number): CachedApp {
    const cached = this.#apps.get(app);
    const budgetBytes = this.#budget.availableTo(app);
    if (cached?.tryRefresh(budgetBytes) === true) return cached;
    return new CachedApp(new AppRows(this.#database, app, budgetBytes), nowMs);
  }

  /** If the charge overdraws the budget, the largest apps lose their share, and are queued for shortening. */
  #chargeBudget(app: string, rows: AppRows): void {
    this.#budget.setExcess(app, rows.bytesOverAllowance);
    while (this.#budget.isOverdrawn) {
      const largestApp = this.#budget.largest().app;
      this.forget(largestApp);
      this.#appsToShorten.push(largestApp);
    }
  }

  /** Call this for every changed row, before anyone can read the app again. */
  markRowChanged(app: string, row: ChangedRow): void {
    const cached = this.#apps.get(app);
    const needsFullRead = cached === undefined || cached.isFasterToReadInFull;
    // The next call of `currentRows` then reads the whole app, and charges its new size to the budget.
    if (needsFullRead) this.forget(app);
    else cached.markOutdated(row);
  }

  /** Drops both the app's cached rows and its charge in the budget. */
  forget(app: string): void {
    this.#evict(app);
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
   * Returns the apps to read again: those that no longer fit into the budget, and the shortened apps that may fit now.
   * Also evicts idle apps. Call it every second.
   */
  takeAppsToReread(): string[] {
    const nowMs = monotonicMs();
    const noLongerFitting = this.#appsToShorten.splice(0);
    const mayFitNow: string[] = [];
    for (const [app, cached] of this.#apps) {
      if (!cached.rows.isShortened) {
        if (nowMs - cached.lastUsedAtMs > IDLE_MS) this.#evict(app);
      } else if (cached.mayFitNow(nowMs, () => this.#budget.availableTo(app))) {
        mayFitNow.push(app);
        this.#evict(app); // The next read then tries the full rows.
      }
    }
    return [...noLongerFitting, ...mayFitNow];
  }

  /** Stores the app, or evicts it if it is too small to be worth caching. */
  #storeAsMostRecent(app: string, cached: CachedApp, nowMs: number): void {
    this.#evict(app);
    if (!cached.isWorthCaching) return;
    this.#apps.set(app, cached);
    this.#bytesByApp.set(app, cached.rows.bytes);
    this.#bytes += cached.rows.bytes;
    // The total size is checked only when an app has been read in full, not when single rows were updated.
    if (cached.fullReadAtMs === nowMs) this.#evictDownToLimit();
  }

  #evictDownToLimit(): void {
    for (const app of this.#apps.keys()) {
      if (this.#bytes <= KEPT_BYTES_MAX) return;
      this.#evict(app);
    }
  }

  #evict(app: string): void {
    this.#bytes -= this.#bytesByApp.get(app) ?? 0;
    this.#bytesByApp.delete(app);
    this.#apps.delete(app);
  }

  #clearIfSchemaChanged(): void {
    if (this.#schema === this.#database.schemas.sql) return;
    this.#schema = this.#database.schemas.sql;
    this.#hasSchemaChanged = true;
    for (const app of this.#apps.keys()) this.#evict(app);
  }
}

/** One app's rows, and the keys of those that have changed since they were read. */
class CachedApp {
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
    const { exceededBudget } = this.rows;
    return exceededBudget !== undefined && budgetBytes() > exceededBudget * BUDGET_GROWTH_FACTOR;
  }
}

/**
 * Divides `BUDGET_BYTES` among the apps. Only an app's "excess", its bytes beyond the free allowance, is charged.
 *
 * Once the budget is used up, the app with the largest excess is displaced by any app that needs at most half as much.
 * For example, if three apps use 20, 16 and 12 of the 48 MiB, a fourth may still take 10 MiB. That overdraws the
 * budget, and the cache then displaces the app with 20 MiB.
 */
class ExcessBudget {
  readonly #excessByApp = new Map<string, number>();
  #usedBytes = 0;

  /** The excess that the app may have: the unused budget, or half of the largest other app's excess if that is more. */
  availableTo(app: string): number {
    const unusedBytes = BUDGET_BYTES - this.#usedBytes + (this.#excessByApp.get(app) ?? 0);
    // The other apps together use less than `unusedBytes`, so there is no need to search for the largest of them.
    if (unusedBytes > BUDGET_BYTES / 2) return unusedBytes;
    return Math.max(unusedBytes, this.largest(app).excess / 2);
  }

  setExcess(app: string, excess: number): void {
    this.#usedBytes += excess - (this.#excessByApp.get(app) ?? 0);
    if (excess === 0) this.#excessByApp.delete(app);
    else this.#excessByApp.set(app, excess);
  }

  get isOverdrawn(): boolean {
    return this.#usedBytes > BUDGET_BYTES;
  }

  largest(exceptApp?: string): { readonly app: string; readonly excess: number } {
    let largest = { app: "", excess: 0 };
    for (const [app, excess] of this.#excessByApp) {
      if (app !== exceptApp && excess > largest.excess) largest = { app, excess };
    }
    return largest;
  }
}
