/** One app's rows in memory. They are read within a limit of bytes, and afterwards only changed rows are read again. */
import { type SqlValue, valueToJson } from "@patina/base";
import { quoteName, type SqliteStore } from "@patina/database";
import { appCondition, bytesOf, type Group, groupsOf, type Instance, isStarted, STATE } from "./instances.js";

/** Of one app. Beyond these, its rows are counted and left out. */
const ROWS_MAX = 50_000;
const APP_BYTES_MAX = 24 << 20;
/** What every app may have. Its bytes beyond this come out of the room that all apps share. */
const FREE_BYTES = { app: 16 << 10, row: 2 << 10 };
/** A shortened row lacks longer values. A list needs the key and the tags, so those may be longer. */
const SHORT_BYTES = { usual: 300, needed: 16 << 10 };
/** Destroyed machines only fill a list up to this length. They are history, so none counts as left out. */
const WITH_DESTROYED_MAX = 1000;
const DESTROYED = "destroyed";

type Store = Pick<SqliteStore, "apps" | "columns" | "read" | "rows">;

interface Kept {
  readonly row: Instance;
  readonly bytes: number;
}

export interface Listed {
  /** Started ones first. */
  readonly machines: readonly Instance[];
  readonly leftOut: number;
}

export class AppRows {
  /** Its rows lack their long values, since they would not fit otherwise. */
  isShortened = false;
  /** Some rows did not fit even so. */
  isPartial = false;
  /** The room that it had, if whole rows were too large for that, and not for the limits of one app. */
  readonly lackedRoom: number | undefined;
  bytes = 0;
  readonly #store: Store;
  readonly #app: string;
  readonly #groups: readonly Group[];
  readonly #kept = new Map<string, Kept>();
  #destroyed = 0;
  #listed: Listed | undefined;

  /** `room` is how many bytes it may have beyond its free ones. */
  constructor(store: Store, app: string, room: number) {
    this.#store = store;
    this.#app = app;
    this.#groups = groupsOf(store);
    if (this.#readAll(room)) return;
    this.lackedRoom = room < APP_BYTES_MAX && this.#kept.size < ROWS_MAX ? room : undefined;
    this.#kept.clear();
    [this.isShortened, this.bytes, this.#destroyed] = [true, 0, 0];
    this.isPartial = !this.#readAll(room);
  }

  get size(): number {
    return this.#kept.size;
  }

  /** Its bytes beyond the free ones. */
  get excess(): number {
    return Math.max(0, this.bytes - FREE_BYTES.app - this.#kept.size * FREE_BYTES.row);
  }

  /** The same objects until a row changes. */
  get listed(): Listed {
    if (this.#listed !== undefined) return this.#listed;
    const [started, others]: [Instance[], Instance[]] = [[], []];
    let spare = WITH_DESTROYED_MAX - (this.#kept.size - this.#destroyed);
    for (const { row } of this.#kept.values()) {
      if (isStarted(row)) started.push(row);
      else if (row[STATE] !== DESTROYED || spare-- > 0) others.push(row);
    }
    const leftOut = this.isPartial ? this.#countLiving() - (this.#kept.size - this.#destroyed) : 0;
    return (this.#listed = { machines: started.concat(others), leftOut });
  }

  /** Reads one row again. False if whole rows no longer fit: then the app has to be read anew. */
  update(table: string, key: readonly SqlValue[], room: number): boolean {
    const group = this.#groups.find((it) => it.table === table);
    if (group === undefined) return true;
    this.#listed = undefined;
    const byKey = group.key.map((name) => ` AND ${quoteName(name)} = ?`).join("");
    const [values] = this.#store.read(`${this.#select(group)}${byKey}`, [this.#app, ...key]);
    const id = idOf(table, key);
    if (values === undefined) this.#set(id, undefined);
    if (values === undefined || this.#add(group, values, room)) return true;
    this.isPartial = this.isShortened;
    return this.isShortened;
  }

  /** False if it has stopped at a limit. */
  #readAll(room: number): boolean {
    for (const group of this.#groups) {
      const sql = `${this.#select(group)} AND ${group.where}`;
      const mayBeDestroyed = group.columns.includes(STATE) && !group.isStarted;
      const isFull = (): boolean => mayBeDestroyed && this.#destroyed >= WITH_DESTROYED_MAX;
      for (const values of this.#store.rows(sql, [this.#app])) {
        if (!this.#add(group, values, room)) return false;
        if (isFull()) break;
      }
      for (const values of isFull() ? this.#store.rows(`${sql} AND ${STATE} IS NOT '${DESTROYED}'`, [this.#app]) : [])
        if (!this.#add(group, values, room)) return false;
    }
    return true;
  }

  /** SQLite knows the length of a value without reading it. */
  #select(group: Group): string {
    const short = (name: string): string => {
      const isNeeded = group.key.includes(name) || ["id", "tags"].includes(name);
      return `iif(octet_length(${quoteName(name)}) > ${SHORT_BYTES[isNeeded ? "needed" : "usual"]}, NULL, ${quoteName(name)})`;
    };
    const keys = group.key.map(quoteName).join();
    return `SELECT ${this.isShortened ? group.columns.map(short).join() : "*"}, ${keys} ${appCondition(this.#store, group.table)}`;
  }

  /** False if the row does not fit. An earlier state of it is then gone, too. */
  #add({ table, columns }: Group, values: readonly SqlValue[], room: number): boolean {
    const id = idOf(table, values.slice(columns.length));
    const row: Record<string, unknown> = {};
    for (const [at, name] of columns.entries()) row[name] = valueToJson(values[at] ?? null);
    const isSpare = row[STATE] === DESTROYED && this.#destroyed >= WITH_DESTROYED_MAX;
    this.#set(id, isSpare ? undefined : { row, bytes: bytesOf(values) });
    if (this.#kept.size <= ROWS_MAX && this.bytes <= APP_BYTES_MAX && this.excess <= room) return true;
    this.#set(id, undefined);
    return false;
  }

  /** A row that changes keeps its place. */
  #set(id: string, kept: Kept | undefined): void {
    const before = this.#kept.get(id);
    this.bytes += (kept?.bytes ?? 0) - (before?.bytes ?? 0);
    this.#destroyed += Number(kept?.row[STATE] === DESTROYED) - Number(before?.row[STATE] === DESTROYED);
    if (kept === undefined) this.#kept.delete(id);
    else this.#kept.set(id, kept);
  }

  #countLiving(): number {
    return this.#groups.reduce((count, { table, columns, where }) => {
      const living = columns.includes(STATE) ? ` AND ${STATE} IS NOT '${DESTROYED}'` : "";
      const sql = `SELECT count(*) ${appCondition(this.#store, table)} AND ${where}${living}`;
      return count + Number(this.#store.read(sql, [this.#app])[0]?.[0] ?? 0);
    }, 0);
  }
}

/** A key of one text is by far the most usual. */
export function idOf(table: string, key: readonly SqlValue[]): string {
  const [first] = key;
  if (key.length === 1 && typeof first === "string") return `${table}\0${first}`;
  return `${table}\0\0${JSON.stringify(key.map((value) => [typeof value, valueToJson(value)]))}`;
}
