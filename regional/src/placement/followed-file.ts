/**
 * The file `followed.db`: the other regions' machines of the apps that this worker follows, so that it still has them after a restart
 * without any router. The file is only a cache: a damaged one is deleted.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Daemon } from "@patina/daemon";
import { Database } from "@patina/sqlite";
import { monotonicMs, systemNow } from "@patina/system";
import {
  applyPatch,
  type FleetPart,
  type KnownPlace,
  type PartPatch,
  patchOf,
  type View,
  type WorkerSource,
} from "@patina/view";

/**
 * Times are Unix ms. `stale_since` is null while a router keeps the app current, which it did until `current_at`. A large app's changes are
 * appended to `patches`, and its times are those of the last one. Agents of 0.2.0 read only `apps`, so there such an app is stale.
 */
const SCHEMA = `
  PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0; PRAGMA cache_size = -1024;
  CREATE TABLE IF NOT EXISTS apps (app TEXT PRIMARY KEY, part TEXT NOT NULL, arrived REAL NOT NULL, stale_since REAL);
  CREATE TABLE IF NOT EXISTS patches (app TEXT NOT NULL, base REAL NOT NULL, patch TEXT NOT NULL, arrived REAL NOT NULL, stale_since REAL);
  CREATE INDEX IF NOT EXISTS patches_by_app ON patches (app);
  CREATE TABLE IF NOT EXISTS link (one INTEGER PRIMARY KEY, current_at REAL NOT NULL, regions TEXT NOT NULL);
  PRAGMA synchronous = NORMAL;`;

/** A commit waits for the disk only if it writes the log back or starts it over. From this length on, another thread does both. */
const LOG_PAGES_MAX = 1000;

/** A shorter state fits into one page, and is written whole. */
const PATCHED_CHARS_MIN = 4096;
/** An app is written whole again once its patches are as long as it is. Each counts as at least this long, which limits the time of a start. */
const PATCH_CHARS_MIN = 2048;

/** A crash loses the changes of this time. */
const SAVE_AFTER_MS = 500;
/** A transaction takes no further app after this time. The rest follows at once. */
const SAVING_MS_MAX = 2;
/** Without changes, the time of the last contact is saved this often. After a crash, ages are at most this much too high. */
const CONTACT_EVERY_MS = 30_000;

export interface FollowedFileOptions {
  readonly dir: string;
  readonly log: Pick<Daemon["log"], "warn">;
  readonly source: WorkerSource;
  readonly view: View;
  readonly keepMs: number;
  readonly restartLog: Daemon["restartLogOf"];
}

interface Patched {
  part: FleetPart;
  /** `arrived` of its row in `apps`. A patch with another one is left from before an agent of 0.2.0 replaced that row. */
  readonly base: number;
  charsLeft: number;
}

type Times = readonly [arrivedMs: number, staleSinceMs: number | null];

export class FollowedFile {
  readonly #options: FollowedFileOptions;
  readonly #path: string;
  readonly #unsaved = new Set<string>();
  /** Apps in the file, with their state there if that takes patches. */
  readonly #saved = new Map<string, Patched | undefined>();
  #db: Database | undefined;
  #savedContactMs = -Infinity;
  #timer: NodeJS.Timeout | undefined;
  #dueMs = Infinity;
  /** The file has failed, and is still there. Its apps must not count as current again. */
  #isSpoiled = false;
  #isFailing = false;
  #restartingLog: Promise<void> | undefined;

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

  /** Await it before `close`. The last save would otherwise fail while the other thread has the file, and delete it. */
  async settled(): Promise<void> {
    await this.#restartingLog;
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#dueMs = -Infinity;
    this.#orDelete(() => this.#save(Infinity));
    this.#db?.close();
  }

  #open(): Database {
    if (this.#isSpoiled) this.#delete();
    this.#db ??= new Database(this.#path);
    return this.#db;
  }

  #load(): void {
    const { source, view, keepMs } = this.#options;
    const db = this.#open().exec(SCHEMA);
    const { wallMs, monotonicMs: nowMs } = systemNow();
    // A clock that was set back must not make an app younger than it is now.
    const local = (ms: number): number => nowMs - Math.max(0, wallMs - ms);
    for (const table of ["apps", "patches"])
      db.exec(`UPDATE ${table} SET stale_since = (SELECT current_at FROM link) WHERE stale_since IS NULL`);
    db.exec("DELETE FROM patches WHERE base IS NOT (SELECT arrived FROM apps WHERE app = patches.app)");
    const latest = "coalesce((SELECT max(stale_since) FROM patches WHERE app = apps.app), stale_since, 0)";
    db.prepare(`DELETE FROM apps WHERE ${latest} < ?`).run(wallMs - keepMs);
    const regions = db.prepare<[], string>("SELECT regions FROM link").pluck().get();
    source.setRegions(JSON.parse(regions ?? "[]") as KnownPlace[]);
    type Row = [app: string, text: string, arrivedMs: number, staleSinceMs: number];
    const rows = db.prepare<[], Row>("SELECT app, part, arrived, stale_since FROM apps").raw();
    const patches = db
      .prepare<[string], Row>("SELECT app, patch, arrived, stale_since FROM patches WHERE app = ? ORDER BY rowid")
      .raw();
    for (const first of rows.iterate()) {
      const [app, text] = first;
      const later = text.length < PATCHED_CHARS_MIN ? [] : patches.all(app);
      const part = later.reduce(
        (it, [, patch]) => applyPatch(it, JSON.parse(patch) as PartPatch),
        JSON.parse(text) as FleetPart,
      );
      const [, , arrivedMs, staleSinceMs] = later.at(-1) ?? first;
      const need = part.short === true ? "endpoints" : "rows";
      source.link.follow(app, need === "rows", { part, atMs: local(arrivedMs), staleSinceMs: local(staleSinceMs) });
      view.adopt(app, need);
      this.#saved.set(app, undefined);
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
      if (this.#restartingLog !== undefined) return this.#saveWithin(SAVE_AFTER_MS);
      const isSaved = this.#orDelete(() => {
        this.#save(monotonicMs() + SAVING_MS_MAX);
        this.#restartLongLog();
      });
      if (this.#unsaved.size + this.#saved.size > 0)
        this.#saveWithin(isSaved && this.#unsaved.size > 0 ? 0 : CONTACT_EVERY_MS);
    }, ms).unref();
  }

  #restartLongLog(): void {
    const [state] = (this.#db?.pragma("wal_checkpoint(NOOP)") ?? []) as { log: number }[];
    if (state === undefined || state.log < LOG_PAGES_MAX) return;
    // After a failure the next save tries again, or meets the fault itself.
    const goOn = (): void => void (this.#restartingLog = undefined);
    this.#restartingLog = this.#options.restartLog(this.#path).then(goOn, goOn);
  }

  #save(untilMs: number): void {
    const { source } = this.#options;
    const { mirror } = source.link;
    if (this.#unsaved.size === 0 && (this.#saved.size === 0 || mirror.currentAtMs === this.#savedContactMs)) return;
    const db = this.#db ?? this.#open().exec(SCHEMA);
    const now = systemNow();
    const wall = (ms: number): number => Math.max(0, now.wallMs - now.monotonicMs + ms);
    const file = statementsOf(db);
    const places = [...source.regions].map(([region, location]) => ({ region, location }));
    db.transaction(() => {
      const waiting = this.#unsaved.size;
      for (const app of this.#unsaved) {
        if (this.#unsaved.size < waiting && monotonicMs() > untilMs) break;
        const [held, part] = [mirror.get(app), this.#partOf(app)];
        this.#unsaved.delete(app);
        if (held === undefined || part === undefined) {
          file.remove(app);
          this.#saved.delete(app);
          continue;
        }
        const times: Times = [wall(held.atMs), held.staleSinceMs === undefined ? null : wall(held.staleSinceMs)];
        if (!this.#patch(file, app, part, times)) this.#replace(file, app, part, times, wall(mirror.currentAtOf(held)));
      }
      // The contact vouches only for apps whose changes are in the file.
      if (this.#unsaved.size === 0)
        this.#savedContactMs = Math.min(mirror.currentAtMs, ...mirror.lateApps().map(([, atMs]) => atMs));
      db.prepare("REPLACE INTO link VALUES (1, ?, ?)").run(wall(this.#savedContactMs), JSON.stringify(places));
    })();
  }

  /** False if the app has to be written whole. */
  #patch(file: Statements, app: string, part: FleetPart, times: Times): boolean {
    const saved = this.#saved.get(app);
    if (saved === undefined) return false;
    const text = JSON.stringify(patchOf(saved.part, part) ?? {});
    [saved.part, saved.charsLeft] = [part, saved.charsLeft - Math.max(PATCH_CHARS_MIN, text.length)];
    if (saved.charsLeft >= 0) file.append.run(app, saved.base, text, ...times);
    return saved.charsLeft >= 0;
  }

  #replace(file: Statements, app: string, part: FleetPart, times: Times, currentAtMs: number): void {
    const [text, [base]] = [JSON.stringify(part), times];
    if (this.#saved.has(app)) file.remove(app);
    const isPatched = text.length >= PATCHED_CHARS_MIN;
    file.put.run(app, text, base, isPatched ? currentAtMs : times[1]);
    if (isPatched) file.append.run(app, base, "{}", ...times);
    this.#saved.set(app, isPatched ? { part, base, charsLeft: text.length } : undefined);
  }

  /** After an error the next save begins a new file. */
  #orDelete(work: () => void): boolean {
    try {
      work();
      this.#isFailing = false;
      return true;
    } catch (err) {
      if (!this.#isFailing)
        this.#options.log.warn(
          { err, path: this.#path },
          "cannot keep the followed apps for the next start: the file begins anew",
        );
      this.#isFailing = true;
      this.#db?.close();
      this.#db = undefined;
      for (const app of this.#saved.keys()) this.#unsaved.add(app);
      for (const app of this.#unsaved) if (this.#partOf(app) === undefined) this.#unsaved.delete(app);
      this.#saved.clear();
      try {
        this.#delete();
      } catch {
        // The disk is read-only. The next save tries again.
      }
      return false;
    }
  }

  #delete(): void {
    this.#isSpoiled = true;
    for (const suffix of ["", "-wal", "-shm"]) rmSync(this.#path + suffix, { force: true, recursive: true });
    this.#isSpoiled = false;
  }
}

type Statements = ReturnType<typeof statementsOf>;

function statementsOf(db: Database) {
  const deletions = ["apps", "patches"].map((table) => db.prepare(`DELETE FROM ${table} WHERE app = ?`));
  return {
    put: db.prepare("REPLACE INTO apps VALUES (?, ?, ?, ?)"),
    append: db.prepare("INSERT INTO patches VALUES (?, ?, ?, ?, ?)"),
    remove: (app: string): void => deletions.forEach((it) => it.run(app)),
  };
}
