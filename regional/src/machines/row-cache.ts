/** Keeps the rows of large apps that somebody reads, so that a change costs its own rows. It also shares out the region's room for large rows. */
import type { ChangedRow } from "@patina/base";
import type { SqliteStore } from "@patina/database";
import { monotonicMs } from "@patina/system";
import { AppRows, idOf, type Listed } from "./app-rows.js";

/** A smaller app is read again for each change. */
const KEPT_ROWS_MIN = 33;
/** The apps that were read longest ago go, and are read anew when they change. Their readers mostly hold the same rows anyway. */
const KEPT_BYTES_MAX = 512 << 20;
const IDLE_MS = 900_000;
/** Bytes that all apps together may have beyond their free ones. Then the app with the most gives way to one that needs half as much. */
const ROOM_BYTES = 48 << 20;
/** An app beyond the limits is tried whole again at most this often, and only if it has changed. */
const TRY_WHOLE_EVERY_MS = 30_000;
/** Or if its room has grown by this factor. */
const MORE_ROOM_FACTOR = 1.1;

interface Cached {
  readonly rows: AppRows;
  readonly readMs: number;
  usedMs: number;
  hasChanged: boolean;
  readonly changed: Map<string, Pick<ChangedRow, "table" | "key">>;
}

export class RowCache {
  readonly #store: SqliteStore;
  /** The one that was used longest ago comes first. */
  readonly #cached = new Map<string, Cached>();
  /** By app. It outlasts the rows here, since routers still have them. */
  readonly #excess = new Map<string, number>();
  #excessBytes = 0;
  #schema: string;
  #hasSchemaChanged = false;
  /** Apps that have given way, and whose readers still have their whole rows. */
  readonly #displaced: string[] = [];

  constructor(store: SqliteStore) {
    this.#store = store;
    this.#schema = store.schemas.sql;
  }

  listed(app: string): Listed & { readonly isShortened: boolean } {
    this.#followSchema();
    const nowMs = monotonicMs();
    const cached = this.#updated(app) ?? this.#read(app, nowMs);
    const { rows } = cached;
    cached.usedMs = nowMs;
    this.#charge(app, rows.excess);
    while (this.#excessBytes > ROOM_BYTES) this.#displaceLargest();
    this.#cached.delete(app);
    if (rows.size >= KEPT_ROWS_MIN || rows.isShortened) this.#cached.set(app, cached);
    if (cached.readMs === nowMs && this.#cached.has(app)) this.#shrink();
    return { ...rows.listed, isShortened: rows.isShortened };
  }

  /** Call it for every changed row of an app, before anybody can read that. */
  note(app: string, { table, key }: ChangedRow): void {
    const cached = this.#cached.get(app);
    // Reading row by row takes about twice as long as reading them all.
    if (cached === undefined || cached.changed.size > KEPT_ROWS_MIN + cached.rows.size / 2) return this.forget(app);
    cached.hasChanged = true;
    cached.changed.set(idOf(table, key), { table, key });
  }

  forget(app: string): void {
    this.#cached.delete(app);
    this.#charge(app, 0);
  }

  /** A schema may take effect some time after its row has arrived, and without an event. Returns whether it has since the last call. */
  takeSchemaChange(): boolean {
    this.#followSchema();
    const hasChanged = this.#hasSchemaChanged;
    this.#hasSchemaChanged = false;
    return hasChanged;
  }

  #followSchema(): void {
    if (this.#schema === this.#store.schemas.sql) return;
    [this.#schema, this.#hasSchemaChanged] = [this.#store.schemas.sql, true];
    this.#cached.clear();
  }

  /** Call it every second. Returns the apps that may fit now, or no longer do. They have to be read again. */
  takeDue(): string[] {
    const nowMs = monotonicMs();
    const due = this.#displaced.splice(0);
    for (const [app, { rows, readMs, usedMs, hasChanged }] of this.#cached) {
      const mayFit =
        rows.isShortened && nowMs - readMs > TRY_WHOLE_EVERY_MS && (hasChanged || this.#hasRoomAgain(app, rows));
      if (mayFit) due.push(app);
      if (mayFit || (nowMs - usedMs > IDLE_MS && !rows.isShortened)) this.#cached.delete(app);
    }
    return due;
  }

  /** Whether it was only the other apps that left no room for it. */
  #hasRoomAgain(app: string, { lackedRoom }: AppRows): boolean {
    return lackedRoom !== undefined && this.#roomFor(app) > lackedRoom * MORE_ROOM_FACTOR;
  }

  #read(app: string, readMs: number): Cached {
    const rows = new AppRows(this.#store, app, this.#roomFor(app));
    return { rows, readMs, usedMs: readMs, hasChanged: false, changed: new Map() };
  }

  #updated(app: string): Cached | undefined {
    const cached = this.#cached.get(app);
    if (cached === undefined) return undefined;
    const room = this.#roomFor(app);
    for (const [id, { table, key }] of cached.changed) {
      if (!cached.rows.update(table, key, room)) return undefined;
      cached.changed.delete(id);
    }
    return cached;
  }

  #roomFor(app: string): number {
    const left = ROOM_BYTES - this.#excessBytes + (this.#excess.get(app) ?? 0);
    return left > ROOM_BYTES / 2 ? left : Math.max(left, this.#largest(app).excess / 2);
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
