/**
 * An LRU cache of large apps' machine rows, which saves reading a whole app from SQLite after each write. Apps are
 * evicted when they are idle, when the total size exceeds its limit, and when the database's schema changes.
 */
import type { ReplicatedDatabase } from "@patina/database";
import type { CachedApp } from "./cached-app.js";

/**
 * Above this size, the least recently used apps are evicted, and read in full at their next change. The limit can be
 * generous, because subscribers mostly hold the same rows in memory anyway.
 */
const KEPT_BYTES_MAX = 512 << 20;
const IDLE_MS = 900_000;

export class RecentApps {
  readonly #database: ReplicatedDatabase;
  /** The least recently used app comes first. */
  readonly #apps = new Map<string, CachedApp>();
  /** Each app's size when it was last stored, and their sum. Adding them up for each read would be quadratic. */
  readonly #bytesByApp = new Map<string, number>();
  #bytes = 0;
  #schema: string;
  #hasSchemaChanged = false;

  constructor(database: ReplicatedDatabase) {
    this.#database = database;
    this.#schema = database.schemas.sql;
  }

  get(app: string): CachedApp | undefined {
    return this.#apps.get(app);
  }

  entries(): Iterable<[string, CachedApp]> {
    return this.#apps;
  }

  /** Stores the app, or evicts it if it is too small to be worth caching. */
  storeAsMostRecent(app: string, cached: CachedApp, nowMs: number): void {
    this.evict(app);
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
      this.evict(app);
    }
  }

  evictIfIdle(app: string, { lastUsedAtMs }: CachedApp, nowMs: number): void {
    if (nowMs - lastUsedAtMs > IDLE_MS) this.evict(app);
  }

  evict(app: string): void {
    this.#bytes -= this.#bytesByApp.get(app) ?? 0;
    this.#bytesByApp.delete(app);
    this.#apps.delete(app);
  }

  clearIfSchemaChanged(): void {
    if (this.#schema === this.#database.schemas.sql) return;
    this.#schema = this.#database.schemas.sql;
    this.#hasSchemaChanged = true;
    for (const app of this.#apps.keys()) this.evict(app);
  }

  /** Returns whether the schema has changed since the last call, so that the caller can notify all subscribers. */
  takeSchemaChange(): boolean {
    this.clearIfSchemaChanged();
    const hasChanged = this.#hasSchemaChanged;
    this.#hasSchemaChanged = false;
    return hasChanged;
  }
}
