/**
 * Holds one app's machine rows in memory for `RowCache`, so that only the changed rows have to be read again after a
 * write.
 *
 * Memory is limited. Each app has a free allowance, and any bytes beyond it come out of a budget that all apps share.
 * If an app's rows do not fit, they are read again without their long values ("shortened"). Rows that still do not fit
 * are left out, and only counted.
 */
import { type SqlValue, valueToJson } from "@patina/base";
import { quoteName, type ReplicatedDatabase } from "@patina/database";
import { appCondition, bytesOf, type Group, groupsOf, type Instance, isStarted, STATE } from "./instances.js";

/** The limits for one app. Rows beyond them are counted, but left out. */
const ROWS_MAX = 50_000;
const APP_BYTES_MAX = 24 << 20;
/** The free allowance, per app and per row. Only bytes beyond it are charged to the shared budget. */
const FREE_BYTES = { app: 16 << 10, row: 2 << 10 };
/**
 * In a shortened row, longer values become NULL. Endpoint lists need the key and the tags, so those columns have the
 * higher limit.
 */
const SHORT_BYTES = { usual: 300, needed: 16 << 10 };
/**
 * Destroyed machines are listed only while the list is shorter than this. They are merely history, so omitted ones do
 * not count as left out.
 */
const WITH_DESTROYED_MAX = 1000;
const DESTROYED = "destroyed";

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
  #listed: ListedRows | undefined;

  /** Reads the app's rows. `budget` is how many bytes they may use beyond the free allowance. */
  constructor(database: RowSource, app: string, budget: number) {
    this.#database = database;
    this.#app = app;
    this.#groups = groupsOf(database);
    if (this.#readAll(budget)) return;
    this.exceededBudget = budget < APP_BYTES_MAX && this.#rowsById.size < ROWS_MAX ? budget : undefined;
    this.#rowsById.clear();
    this.isShortened = true;
    this.bytes = 0;
    this.#destroyedCount = 0;
    this.isPartial = !this.#readAll(budget);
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
    if (this.#listed !== undefined) return this.#listed;
    const started: Instance[] = [];
    const others: Instance[] = [];
    let roomForDestroyed = WITH_DESTROYED_MAX - (this.#rowsById.size - this.#destroyedCount);
    for (const { row } of this.#rowsById.values()) {
      if (isStarted(row)) started.push(row);
      else if (row[STATE] !== DESTROYED || roomForDestroyed-- > 0) others.push(row);
    }
    const leftOut = this.isPartial ? this.#countNotDestroyed() - (this.#rowsById.size - this.#destroyedCount) : 0;
    return (this.#listed = { machines: started.concat(others), leftOut });
  }

  /**
   * Reads one changed row again. Returns false if the full rows no longer fit, in which case the caller must read the
   * whole app again.
   */
  update(table: string, key: readonly SqlValue[], budget: number): boolean {
    const group = this.#groups.find((it) => it.table === table);
    if (group === undefined) return true;
    this.#listed = undefined;
    const byKey = group.key.map((name) => ` AND ${quoteName(name)} = ?`).join("");
    const [values] = this.#database.read(`${this.#select(group)}${byKey}`, [this.#app, ...key]);
    const id = idOf(table, key);
    if (values === undefined) {
      this.#set(id, undefined);
      return true;
    }
    if (this.#add(group, values, budget)) return true;
    // The row does not fit. If the rows are already shortened, reading them again would not help, so it is left out.
    this.isPartial = this.isShortened;
    return this.isShortened;
  }

  /** Reads all rows of the app. Returns false if it had to stop at a limit. */
  #readAll(budget: number): boolean {
    for (const group of this.#groups) {
      const sql = `${this.#select(group)} AND ${group.where}`;
      const mayBeDestroyed = group.columns.includes(STATE) && !group.isStarted;
      const hasEnoughDestroyed = (): boolean => mayBeDestroyed && this.#destroyedCount >= WITH_DESTROYED_MAX;
      for (const values of this.#database.rows(sql, [this.#app])) {
        if (!this.#add(group, values, budget)) return false;
        if (hasEnoughDestroyed()) break;
      }
      if (!hasEnoughDestroyed()) continue;
      // No more destroyed machines are wanted, so let SQLite skip them while reading the rest of the group.
      for (const values of this.#database.rows(`${sql} AND ${STATE} IS NOT '${DESTROYED}'`, [this.#app]))
        if (!this.#add(group, values, budget)) return false;
    }
    return true;
  }

  /**
   * Builds a query for a row's columns, followed by its key. Shortening is cheap in SQL, because SQLite knows a value's
   * length without reading the value.
   */
  #select(group: Group): string {
    const short = (name: string): string => {
      const isNeeded = group.key.includes(name) || ["id", "tags"].includes(name);
      return `iif(octet_length(${quoteName(name)}) > ${SHORT_BYTES[isNeeded ? "needed" : "usual"]}, NULL, ${quoteName(name)})`;
    };
    const keys = group.key.map(quoteName).join();
    return `SELECT ${this.isShortened ? group.columns.map(short).join() : "*"}, ${keys} ${appCondition(this.#database, group.table)}`;
  }

  /** Adds or replaces a row. Returns false if it does not fit, in which case its previous version is removed too. */
  #add({ table, columns }: Group, values: readonly SqlValue[], budget: number): boolean {
    const id = idOf(table, values.slice(columns.length));
    const row: Record<string, unknown> = {};
    for (const [at, name] of columns.entries()) row[name] = valueToJson(values[at] ?? null);
    const isSurplusDestroyed = row[STATE] === DESTROYED && this.#destroyedCount >= WITH_DESTROYED_MAX;
    this.#set(id, isSurplusDestroyed ? undefined : { row, bytes: bytesOf(values) });
    if (this.#rowsById.size <= ROWS_MAX && this.bytes <= APP_BYTES_MAX && this.excess <= budget) return true;
    this.#set(id, undefined);
    return false;
  }

  /** Sets or deletes a row, and updates the totals. A changed row keeps its position in the map. */
  #set(id: string, kept: CachedRow | undefined): void {
    const before = this.#rowsById.get(id);
    this.bytes += (kept?.bytes ?? 0) - (before?.bytes ?? 0);
    this.#destroyedCount += Number(kept?.row[STATE] === DESTROYED) - Number(before?.row[STATE] === DESTROYED);
    if (kept === undefined) this.#rowsById.delete(id);
    else this.#rowsById.set(id, kept);
  }

  #countNotDestroyed(): number {
    return this.#groups.reduce((count, { table, columns, where }) => {
      const living = columns.includes(STATE) ? ` AND ${STATE} IS NOT '${DESTROYED}'` : "";
      const sql = `SELECT count(*) ${appCondition(this.#database, table)} AND ${where}${living}`;
      return count + Number(this.#database.read(sql, [this.#app])[0]?.[0] ?? 0);
    }, 0);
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
