/**
 * Holds one app's machine rows in memory, so that a write requires rereading only the changed rows. No app may exhaust
 * the memory, so the rows are held in the first of these forms that fits the limits:
 *
 * 1. In full, as for nearly every app.
 * 2. "Shortened": all rows, but without their long values.
 * 3. "Partial": as many shortened rows as fit. The rest are only counted.
 */
import { type SqlValue, valueToJson } from "@patina/base";
import { encodeKey, keyEquals, keyIdentity, quoteName, type ReplicatedDatabase } from "@patina/database";
import {
  estimateRowBytes,
  fromWhereAppSql,
  type Group,
  groupsOf,
  type Instance,
  isStarted,
  NEEDED_VALUE_BYTES_MAX,
  STATE,
  withoutLongValues,
} from "./instances.ts";

/** No single app may exceed these two limits. */
const ROWS_MAX = 50_000;
const APP_BYTES_MAX = 24 << 20;
/** Each app's free allowance: a fixed amount, plus an amount per row. Further bytes come from a shared budget. */
const FREE_BYTES = { app: 16 << 10, row: 2 << 10 };
/**
 * Destroyed machines are listed only while the app's whole list has fewer rows than this. They are merely history, so
 * the unlisted ones do not count as `leftOut`.
 */
const WITH_DESTROYED_MAX = 1000;
/**
 * In a shortened row, a value above its limit becomes NULL. The limit `needed` applies to the key, `id` and `tags`,
 * which endpoint lists need. The limit `usual` applies to all other columns.
 */
const SHORT_BYTES = { usual: 300, needed: NEEDED_VALUE_BYTES_MAX };
const DESTROYED = "destroyed";
const AND_NOT_DESTROYED = ` AND ${STATE} IS NOT '${DESTROYED}'`;

type RowSource = Pick<ReplicatedDatabase, "apps" | "columns" | "read" | "rows">;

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
   * The budget that was too small for the full rows. Undefined if the full rows fitted. Also undefined if they exceeded
   * `ROWS_MAX` or `APP_BYTES_MAX`, because a larger budget would not help.
   */
  readonly exceededBudget: number | undefined;
  bytes = 0;
  readonly #database: RowSource;
  readonly #app: string;
  /** The groups of started rows are read first, so started machines are the last to be left out. */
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
  get bytesOverAllowance(): number {
    return Math.max(0, this.bytes - FREE_BYTES.app - this.#rowsById.size * FREE_BYTES.row);
  }

  /** The rows as a list. The same objects are returned until a row changes. */
  get listed(): ListedRows {
    if (this.#cachedList !== undefined) return this.#cachedList;
    const started: Instance[] = [];
    const others: Instance[] = [];
    const notDestroyedCount = this.#rowsById.size - this.#destroyedCount;
    // For example, an app with 900 existing machines lists at most 100 destroyed machines.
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
  tryRereadRow(table: string, key: readonly SqlValue[], budget: number): boolean {
    const group = this.#groups.find((it) => it.table === table);
    if (group === undefined) return true; // The table holds no machines.
    this.#cachedList = undefined;
    const sql = `${selectAppRows(this.#database, group, this.isShortened)} AND ${keyEquals(group.key)}`;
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

    // The loop stopped early to avoid reading a long history of destroyed machines, so it may have missed existing
    // machines. Read the group again, without the destroyed machines. Adding a row twice is harmless.
    for (const values of this.#database.rows(sql + AND_NOT_DESTROYED, [this.#app]))
      if (!this.#tryAdd(group, values, budget)) return false;
    return true;
  }

  /** Adds or replaces a row. If the row does not fit, removes its previous version too, and returns false. */
  #tryAdd({ table, columns }: Group, values: readonly SqlValue[], budget: number): boolean {
    const key = values.slice(columns.length); // The query repeats the key after the columns.
    const id = idOf(table, key);
    const row: Record<string, unknown> = {};
    for (const [at, name] of columns.entries()) row[name] = valueToJson(values[at] ?? null);
    // Cache no more destroyed machines than `listed` can ever return.
    const isSurplusDestroyed = row[STATE] === DESTROYED && this.#destroyedCount >= WITH_DESTROYED_MAX;
    if (isSurplusDestroyed) this.#delete(id);
    else this.#set(id, { row, bytes: estimateRowBytes(values) });

    // The totals now include the row. If they exceed a limit, remove the row again.
    const isWithinAppLimits = this.#rowsById.size <= ROWS_MAX && this.bytes <= APP_BYTES_MAX;
    if (isWithinAppLimits && this.bytesOverAllowance <= budget) return true;
    this.#delete(id);
    return false;
  }

  /** Stores a row, and updates the totals. A replaced row keeps its position in the map. */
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
  return `${table}\0\0${Buffer.from(keyIdentity(encodeKey(key))).toString("latin1")}`;
}

/** Selects each row's columns, followed by its key. For example: `SELECT *, "id" FROM "machines" WHERE "app" = ?`. */
function selectAppRows(database: RowSource, group: Group, isShortened: boolean): string {
  const columns = isShortened ? withoutLongValues(group.columns, (name) => shortBytesOf(group, name)) : "*";
  return `SELECT ${columns}, ${group.key.map(quoteName).join()} ${fromWhereAppSql(database, group.table)}`;
}

function shortBytesOf(group: Group, column: string): number {
  const isNeeded = group.key.includes(column) || ["id", "tags"].includes(column);
  return isNeeded ? SHORT_BYTES.needed : SHORT_BYTES.usual;
}

function countNotDestroyed(database: RowSource, groups: readonly Group[], app: string): number {
  let count = 0;
  for (const { table, columns, where } of groups) {
    const stateFilter = columns.includes(STATE) ? AND_NOT_DESTROYED : "";
    const sql = `SELECT count(*) ${fromWhereAppSql(database, table)} AND ${where}${stateFilter}`;
    count += Number(database.read(sql, [app])[0]?.[0] ?? 0);
  }
  return count;
}
