/**
 * Holds one app's machine rows in memory for `RowCache`, so that only the changed rows have to be read again after a
 * write. If the rows need too much memory, they are first shortened, by omitting their long values. Rows that still do
 * not fit are left out, and only counted.
 */
import { type SqlValue, valueToJson } from "@patina/base";
import { quoteName } from "@patina/database";
import { AND_NOT_DESTROYED, countNotDestroyed, DESTROYED, type RowSource, selectAppRows } from "./app-row-queries.js";
import { type Group, groupsOf, type Instance, isStarted, STATE } from "./instances.js";
import { estimateRowBytes } from "./row-size.js";

/** No single app may exceed these two limits. */
const ROWS_MAX = 50_000;
const APP_BYTES_MAX = 24 << 20;
/** All apps also share a memory budget. Only an app's bytes beyond this free allowance are charged to it. */
const FREE_BYTES = { app: 16 << 10, row: 2 << 10 };
/**
 * Destroyed machines are merely history, so they are added to an app's list only until it has this many rows in total.
 * The rest are dropped without being counted.
 */
const WITH_DESTROYED_MAX = 1000;

interface CachedRow {
  readonly row: Instance;
  readonly bytes: number;
}

export interface ListedRows {
  /** The app's machines, with the started ones first. */
  readonly machines: readonly Instance[];
  /** How many machines did not fit. */
  readonly leftOut: number;
}

export class AppRows {
  /** True if the rows lack their long values, because they would not fit otherwise. */
  isShortened = false;
  /** True if some rows did not fit even after shortening. */
  isPartial = false;
  /**
   * The budget that was too small for the full rows. Undefined if they fitted, or if they exceeded the limits for one
   * app, where a larger budget would not help.
   */
  readonly exceededBudget: number | undefined;
  bytes = 0;
  readonly #database: RowSource;
  readonly #app: string;
  /**
   * The machine tables, split into started and other rows. The started rows come first, and so are the last to be left
   * out.
   */
  readonly #groups: readonly Group[];
  readonly #rowsById = new Map<string, CachedRow>();
  #destroyedCount = 0;
  #cachedList: ListedRows | undefined;

  /** Reads the app's rows. `budget` is how many bytes they may use beyond the free allowance. */
  constructor(database: RowSource, app: string, budget: number) {
    this.#database = database;
    this.#app = app;
    this.#groups = groupsOf(database);
    const fitsInFull = this.#tryReadAll(budget);
    if (fitsInFull) return;

    const couldLargerBudgetHelp = budget < APP_BYTES_MAX && this.#rowsById.size < ROWS_MAX;
    this.exceededBudget = couldLargerBudgetHelp ? budget : undefined;

    // Start again without the long values. Rows that still do not fit are left out.
    this.#rowsById.clear();
    this.isShortened = true;
    this.bytes = 0;
    this.#destroyedCount = 0;
    this.isPartial = !this.#tryReadAll(budget);
  }

  get size(): number {
    return this.#rowsById.size;
  }

  /** The bytes that this app uses beyond its free allowance. */
  get excess(): number {
    return Math.max(0, this.bytes - FREE_BYTES.app - this.#rowsById.size * FREE_BYTES.row);
  }

  /** The rows as a list. The same objects are returned until a row changes. */
  get listed(): ListedRows {
    if (this.#cachedList !== undefined) return this.#cachedList;
    const started: Instance[] = [];
    const others: Instance[] = [];
    const notDestroyedCount = this.#rowsById.size - this.#destroyedCount;
    // For example, an app with 900 other machines lists at most 100 destroyed ones.
    let roomForDestroyed = WITH_DESTROYED_MAX - notDestroyedCount;
    for (const { row } of this.#rowsById.values()) {
      if (row[STATE] === DESTROYED) {
        if (roomForDestroyed <= 0) continue;
        roomForDestroyed--;
      }
      if (isStarted(row)) started.push(row);
      else others.push(row);
    }
    const leftOut = this.isPartial ? countNotDestroyed(this.#database, this.#groups, this.#app) - notDestroyedCount : 0;
    this.#cachedList = { machines: started.concat(others), leftOut };
    return this.#cachedList;
  }

  /**
   * Reads one changed row again. Returns false if the full rows no longer fit, in which case the caller must read the
   * whole app again.
   */
  update(table: string, key: readonly SqlValue[], budget: number): boolean {
    const group = this.#groups.find((it) => it.table === table);
    if (group === undefined) return true; // The table holds no machines.
    this.#cachedList = undefined;
    const byKey = group.key.map((name) => ` AND ${quoteName(name)} = ?`).join("");
    const sql = selectAppRows(this.#database, group, this.isShortened) + byKey;
    const [values] = this.#database.read(sql, [this.#app, ...key]);
    if (values === undefined) {
      this.#delete(idOf(table, key));
      return true;
    }
    if (this.#tryAdd(group, values, budget)) return true;
    if (!this.isShortened) return false;
    // The rows are already shortened, so reading them again would not help, and this row is left out.
    this.isPartial = true;
    return true;
  }

  /** Reads all rows of the app. Returns false if it had to stop at a limit. */
  #tryReadAll(budget: number): boolean {
    return this.#groups.every((group) => this.#tryReadGroup(group, budget));
  }

  #tryReadGroup(group: Group, budget: number): boolean {
    const sql = `${selectAppRows(this.#database, group, this.isShortened)} AND ${group.where}`;
    const mayHaveDestroyed = group.columns.includes(STATE) && !group.isStarted;
    const hasEnoughDestroyed = (): boolean => mayHaveDestroyed && this.#destroyedCount >= WITH_DESTROYED_MAX;
    for (const values of this.#database.rows(sql, [this.#app])) {
      if (!this.#tryAdd(group, values, budget)) return false;
      if (hasEnoughDestroyed()) break;
    }
    if (!hasEnoughDestroyed()) return true; // The usual case: the loop has read the whole group.

    // The loop stopped early to avoid reading a long history, and may have missed machines that still exist. Read the
    // group again without the destroyed ones. A row that is read twice replaces itself.
    for (const values of this.#database.rows(sql + AND_NOT_DESTROYED, [this.#app]))
      if (!this.#tryAdd(group, values, budget)) return false;
    return true;
  }

  /** Adds or replaces a row. Returns false if it does not fit, in which case its previous version is removed too. */
  #tryAdd({ table, columns }: Group, values: readonly SqlValue[], budget: number): boolean {
    const key = values.slice(columns.length); // The query repeats the key after the columns.
    const id = idOf(table, key);
    const row: Record<string, unknown> = {};
    for (const [at, name] of columns.entries()) row[name] = valueToJson(values[at] ?? null);
    // There is no point in caching more destroyed machines than a list can ever show.
    const isSurplusDestroyed = row[STATE] === DESTROYED && this.#destroyedCount >= WITH_DESTROYED_MAX;
    if (isSurplusDestroyed) this.#delete(id);
    else this.#set(id, { row, bytes: estimateRowBytes(values) });

    // The totals now include the row. Take it out again if they are too high.
    const isWithinAppLimits = this.#rowsById.size <= ROWS_MAX && this.bytes <= APP_BYTES_MAX;
    if (isWithinAppLimits && this.excess <= budget) return true;
    this.#delete(id);
    return false;
  }

  /** A changed row keeps its position in the map. */
  #set(id: string, cached: CachedRow): void {
    this.#subtractFromTotals(id);
    this.bytes += cached.bytes;
    if (cached.row[STATE] === DESTROYED) this.#destroyedCount++;
    this.#rowsById.set(id, cached);
  }

  #delete(id: string): void {
    this.#subtractFromTotals(id);
    this.#rowsById.delete(id);
  }

  #subtractFromTotals(id: string): void {
    const cached = this.#rowsById.get(id);
    if (cached === undefined) return;
    this.bytes -= cached.bytes;
    if (cached.row[STATE] === DESTROYED) this.#destroyedCount--;
  }
}

/**
 * Builds a map key that identifies a row. A primary key of one string is by far the most common, so it has a fast path.
 */
export function idOf(table: string, key: readonly SqlValue[]): string {
  const [first] = key;
  if (key.length === 1 && typeof first === "string") return `${table}\0${first}`;
  return `${table}\0\0${JSON.stringify(key.map((value) => [typeof value, valueToJson(value)]))}`;
}
