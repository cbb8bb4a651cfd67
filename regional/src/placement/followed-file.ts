/**
 * The file `followed.db`: the other regions' machines of the apps that this worker follows, so that it still has them after a restart
 * without any router. The file is only a cache: a damaged one is deleted.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Daemon } from "@patina/daemon";
import { Database } from "@patina/sqlite";
import { systemNow } from "@patina/system";
import type { FleetPart, KnownPlace, View, WorkerSource } from "@patina/view";

/** Times are Unix ms. `stale_since` is null while a router keeps the app current, which it did until `current_at`. */
const SCHEMA = `
  PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA cache_size = -1024;
  CREATE TABLE IF NOT EXISTS apps (app TEXT PRIMARY KEY, part TEXT NOT NULL, arrived REAL NOT NULL, stale_since REAL);
  CREATE TABLE IF NOT EXISTS link (one INTEGER PRIMARY KEY, current_at REAL NOT NULL, regions TEXT NOT NULL);`;

/** A crash loses the changes of this time. */
const SAVE_AFTER_MS = 500;
/** Apps of one transaction. The rest follows at once. */
const SAVED_MAX = 1000;
/** Without changes, the time of the last contact is saved this often. After a crash, ages are at most this much too high. */
const CONTACT_EVERY_MS = 30_000;

export interface FollowedFileOptions {
  readonly dir: string;
  readonly log: Pick<Daemon["log"], "warn">;
  readonly source: WorkerSource;
  readonly view: View;
  readonly keepMs: number;
}

export class FollowedFile {
  readonly #options: FollowedFileOptions;
  readonly #path: string;
  readonly #unsaved = new Set<string>();
  /** Apps in the file. */
  readonly #saved = new Set<string>();
  #db: Database | undefined;
  #savedContactMs = -Infinity;
  #timer: NodeJS.Timeout | undefined;
  #dueMs = Infinity;

  /** Puts the file's apps into the view. */
  constructor(options: FollowedFileOptions) {
    const { dir, source } = options;
    this.#options = options;
    this.#path = join(dir, "followed.db");
    if (existsSync(this.#path)) this.#orDelete(() => this.#load());
    source.link.mirror.onChanged((app) => this.#note(app));
    source.onDropped((app) => this.#note(app));
    source.link.onStanding(() => this.#saveWithin(SAVE_AFTER_MS));
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#dueMs = -Infinity;
    this.#orDelete(() => this.#save(Infinity));
    this.#db?.close();
  }

  #open(): Database {
    this.#db ??= new Database(this.#path);
    return this.#db;
  }

  #load(): void {
    const { source, view, keepMs } = this.#options;
    const db = this.#open().exec(SCHEMA);
    const { wallMs, monotonicMs } = systemNow();
    // A clock that was set back must not make an app younger than it is now.
    const local = (ms: number): number => monotonicMs - Math.max(0, wallMs - ms);
    db.exec("UPDATE apps SET stale_since = (SELECT current_at FROM link) WHERE stale_since IS NULL");
    db.prepare("DELETE FROM apps WHERE coalesce(stale_since, 0) < ?").run(wallMs - keepMs);
    const regions = db.prepare<[], string>("SELECT regions FROM link").pluck().get();
    source.setRegions(JSON.parse(regions ?? "[]") as KnownPlace[]);
    const rows = db
      .prepare<[], [string, string, number, number]>("SELECT app, part, arrived, stale_since FROM apps")
      .raw();
    for (const [app, part, arrivedMs, staleSinceMs] of rows.iterate()) {
      source.link.follow(app, {
        part: JSON.parse(part) as FleetPart,
        atMs: local(arrivedMs),
        staleSinceMs: local(staleSinceMs),
      });
      view.adopt(app);
      this.#saved.add(app);
    }
  }

  #note(app: string): void {
    if (!this.#saved.has(app) && this.#partOf(app) === undefined) return;
    this.#unsaved.add(app);
    this.#saveWithin(SAVE_AFTER_MS);
  }

  /** Undefined unless it has something that a router would have to tell again. */
  #partOf(app: string): FleetPart | undefined {
    const part = this.#options.source.link.mirror.get(app)?.part;
    return part !== undefined && (part.regions.length > 0 || part.names !== undefined) ? part : undefined;
  }

  #saveWithin(ms: number): void {
    const dueMs = systemNow().monotonicMs + ms;
    if (dueMs >= this.#dueMs) return;
    this.#dueMs = dueMs;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      this.#dueMs = Infinity;
      const isSaved = this.#orDelete(() => this.#save(SAVED_MAX));
      if (this.#unsaved.size + this.#saved.size > 0)
        this.#saveWithin(isSaved && this.#unsaved.size > 0 ? 0 : CONTACT_EVERY_MS);
    }, ms).unref();
  }

  #save(appsMax: number): void {
    const { source } = this.#options;
    const { mirror } = source.link;
    if (this.#unsaved.size === 0 && (this.#saved.size === 0 || mirror.currentAtMs === this.#savedContactMs)) return;
    const db = this.#db ?? this.#open().exec(SCHEMA);
    const { wallMs, monotonicMs } = systemNow();
    const wall = (ms: number): number => Math.max(0, wallMs - monotonicMs + ms);
    const [put, remove] = [
      db.prepare("REPLACE INTO apps VALUES (?, ?, ?, ?)"),
      db.prepare("DELETE FROM apps WHERE app = ?"),
    ];
    const places = [...source.regions].map(([region, location]) => ({ region, location }));
    db.transaction(() => {
      let left = appsMax;
      for (const app of this.#unsaved) {
        if (left-- <= 0) break;
        const [held, part] = [mirror.get(app), this.#partOf(app)];
        this.#unsaved.delete(app);
        if (held === undefined || part === undefined) {
          remove.run(app);
          this.#saved.delete(app);
          continue;
        }
        put.run(
          app,
          JSON.stringify(part),
          wall(held.atMs),
          held.staleSinceMs === undefined ? null : wall(held.staleSinceMs),
        );
        this.#saved.add(app);
      }
      // The contact vouches only for apps whose changes are in the file.
      if (this.#unsaved.size === 0) this.#savedContactMs = mirror.currentAtMs;
      db.prepare("REPLACE INTO link VALUES (1, ?, ?)").run(wall(this.#savedContactMs), JSON.stringify(places));
    })();
  }

  /** After an error the next save begins a new file. */
  #orDelete(work: () => void): boolean {
    try {
      work();
      return true;
    } catch (err) {
      this.#options.log.warn(
        { err, path: this.#path },
        "cannot keep the followed apps for the next start: the file begins anew",
      );
      this.#db?.close();
      this.#db = undefined;
      for (const suffix of ["", "-wal", "-shm"]) rmSync(this.#path + suffix, { force: true, recursive: true });
      for (const app of this.#saved) this.#unsaved.add(app);
      this.#saved.clear();
      return false;
    }
  }
}
