/**
 * Saves the other regions' machines of the apps that this worker subscribes to ("follows"), in the SQLite file
 * `followed.db`. After a restart, the worker can then resolve those apps even if no router is reachable. The data comes
 * from `link.mirror`, the in-memory cache of what the router has sent, where an app's state is called a `part`. The
 * file is only a cache, so it is deleted and rebuilt after any error.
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
 * All times are Unix milliseconds. `stale_since` is null while a router is keeping the app up to date; the app was then
 * current until `link.current_at`. A large app's changes are appended to `patches`, and its last patch has its times.
 * Agents of 0.2.0 read only `apps`, so a large app is always flagged as stale in that table.
 */
const SCHEMA = `
  PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0; PRAGMA cache_size = -1024;
  CREATE TABLE IF NOT EXISTS apps (app TEXT PRIMARY KEY, part TEXT NOT NULL, arrived REAL NOT NULL, stale_since REAL);
  CREATE TABLE IF NOT EXISTS patches (app TEXT NOT NULL, base REAL NOT NULL, patch TEXT NOT NULL, arrived REAL NOT NULL, stale_since REAL);
  CREATE INDEX IF NOT EXISTS patches_by_app ON patches (app);
  CREATE TABLE IF NOT EXISTS link (one INTEGER PRIMARY KEY, current_at REAL NOT NULL, regions TEXT NOT NULL);
  PRAGMA synchronous = NORMAL;`;

/**
 * A commit waits for the disk only if it has to checkpoint or restart the write-ahead log. Another thread does both
 * once the log has this many pages.
 */
const LOG_PAGES_MAX = 1000;

/** An app whose JSON is shorter than this fits into one page, so it is always written in full rather than patched. */
const PATCHED_CHARS_MIN = 4096;
/**
 * An app is rewritten in full once its patches are as long as the app itself. Each patch counts as at least this long,
 * which limits how many must be applied at startup.
 */
const PATCH_CHARS_MIN = 2048;

/** The delay before changes are saved. A crash loses the changes made during this time. */
const SAVE_AFTER_MS = 500;
/**
 * After this time, a transaction takes no further apps, so as not to block the thread. The next transaction follows
 * immediately.
 */
const SAVING_MS_MAX = 2;
/** Without changes, the time of the last contact is saved this often. After a crash, ages are at most this much too high. */
const CONTACT_EVERY_MS = 30_000;

export interface FollowedFileOptions {
  readonly dir: string;
  readonly log: Pick<Daemon["log"], "warn">;
  readonly source: WorkerSource;
  readonly view: View;
  /** How long an app's machines remain usable without contact to a router. */
  readonly keepMs: number;
  /** Checkpoints and restarts a database's write-ahead log in another thread. */
  readonly restartLog: Daemon["restartLogOf"];
}

/** The saved state of a large app, against which its next patch is computed. */
interface Patched {
  part: FleetPart;
  /**
   * The `arrived` value of the app's row in `apps`. A patch with a different base is obsolete, because an agent of
   * 0.2.0 has since replaced that row.
   */
  readonly base: number;
  /** How many more characters of patches may be appended before the app is rewritten in full. */
  charsLeft: number;
}

type Times = readonly [arrivedMs: number, staleSinceMs: number | null];

export class FollowedFile {
  readonly #options: FollowedFileOptions;
  readonly #path: string;
  readonly #unsaved = new Set<string>();
  /** The apps in the file. Only apps that are saved as patches have a value. */
  readonly #saved = new Map<string, Patched | undefined>();
  #db: Database | undefined;
  /** The monotonic time up to which the file has all of the router's changes. */
  #savedContactMs = -Infinity;
  #timer: NodeJS.Timeout | undefined;
  /**
   * When the next save is due. It is Infinity if none is scheduled, and -Infinity after `close`, which prevents any
   * more.
   */
  #dueMs = Infinity;
  /**
   * True if a failed file could not be deleted yet. It must not be reused, or its outdated apps would count as current
   * again.
   */
  #isDeletionPending = false;
  #isFailing = false;
  #restartingLog: Promise<void> | undefined;

  /** Loads the saved apps into the view, and starts saving changes. */
  constructor(options: FollowedFileOptions) {
    const { dir, source } = options;
    this.#options = options;
    this.#path = join(dir, "followed.db");
    if (existsSync(this.#path)) this.#deleteFileOnError(() => this.#load());
    source.link.mirror.onChanged((app) => this.#queueSave(app));
    source.onDropped((app) => this.#queueSave(app));
    source.link.onStatusChange(() => this.#saveWithin(SAVE_AFTER_MS));
  }

  /**
   * Waits until the other thread has finished with the log. Await it before `close`, or the last save could fail and
   * delete the file.
   */
  async settled(): Promise<void> {
    await this.#restartingLog;
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#dueMs = -Infinity;
    this.#deleteFileOnError(() => this.#save(Infinity));
    this.#db?.close();
  }

  #open(): Database {
    if (this.#isDeletionPending) this.#delete();
    this.#db ??= new Database(this.#path);
    return this.#db;
  }

  #load(): void {
    const { source, view, keepMs } = this.#options;
    const db = this.#open().exec(SCHEMA);
    const { wallMs, monotonicMs: nowMs } = systemNow();
    // Converts a saved time to the monotonic clock. If the wall clock was set back, the result must still not lie in
    // the future.
    const toMonotonic = (ms: number): number => nowMs - Math.max(0, wallMs - ms);
    // The apps that were current in the previous process have been stale since its last contact with a router.
    for (const table of ["apps", "patches"])
      db.exec(`UPDATE ${table} SET stale_since = (SELECT current_at FROM link) WHERE stale_since IS NULL`);
    db.exec("DELETE FROM patches WHERE base IS NOT (SELECT arrived FROM apps WHERE app = patches.app)");
    const lastCurrentSql = "coalesce((SELECT max(stale_since) FROM patches WHERE app = apps.app), stale_since, 0)";
    db.prepare(`DELETE FROM apps WHERE ${lastCurrentSql} < ?`).run(wallMs - keepMs);
    const regions = db.prepare<[], string>("SELECT regions FROM link").pluck().get();
    source.setRegions(JSON.parse(regions ?? "[]") as KnownPlace[]);
    type Row = [app: string, text: string, arrivedMs: number, staleSinceMs: number];
    const rows = db.prepare<[], Row>("SELECT app, part, arrived, stale_since FROM apps").raw();
    const patches = db
      .prepare<[string], Row>("SELECT app, patch, arrived, stale_since FROM patches WHERE app = ? ORDER BY rowid")
      .raw();
    for (const baseRow of rows.iterate()) {
      const [app, text] = baseRow;
      const patchRows = text.length < PATCHED_CHARS_MIN ? [] : patches.all(app);
      const part = patchRows.reduce(
        (it, [, patch]) => applyPatch(it, JSON.parse(patch) as PartPatch),
        JSON.parse(text) as FleetPart,
      );
      const [, , arrivedMs, staleSinceMs] = patchRows.at(-1) ?? baseRow;
      // A `short` part has only the columns that endpoints need.
      const need = part.short === true ? "endpoints" : "rows";
      source.link.follow(app, need === "rows", {
        part,
        atMs: toMonotonic(arrivedMs),
        staleSinceMs: toMonotonic(staleSinceMs),
      });
      view.adopt(app, need);
      this.#saved.set(app, undefined);
    }
  }

  #queueSave(app: string): void {
    if (!this.#saved.has(app) && this.#partOf(app) === undefined) return;
    this.#unsaved.add(app);
    this.#saveWithin(SAVE_AFTER_MS);
  }

  /** The app's state, or undefined if it has neither regions nor related names, and so is not worth saving. */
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
      const isSaved = this.#deleteFileOnError(() => {
        this.#save(monotonicMs() + SAVING_MS_MAX);
        this.#restartLongLog();
      });
      // Continue at once if the time slice left apps unsaved. Otherwise, come back to save the contact time, or to
      // retry.
      if (this.#unsaved.size + this.#saved.size > 0)
        this.#saveWithin(isSaved && this.#unsaved.size > 0 ? 0 : CONTACT_EVERY_MS);
    }, ms).unref();
  }

  #restartLongLog(): void {
    // `NOOP` only reports the log's length in pages.
    const [state] = (this.#db?.pragma("wal_checkpoint(NOOP)") ?? []) as { log: number }[];
    if (state === undefined || state.log < LOG_PAGES_MAX) return;
    // A failure can be ignored here: the next save either tries again, or runs into the same error itself.
    const goOn = (): void => void (this.#restartingLog = undefined);
    this.#restartingLog = this.#options.restartLog(this.#path).then(goOn, goOn);
  }

  /** Saves the changed apps and the contact time. It stops at `untilMs`, but only after saving at least one app. */
  #save(untilMs: number): void {
    const { source } = this.#options;
    const { mirror } = source.link;
    if (this.#unsaved.size === 0 && (this.#saved.size === 0 || mirror.currentAtMs === this.#savedContactMs)) return;
    const db = this.#db ?? this.#open().exec(SCHEMA);
    const now = systemNow();
    const toWallMs = (ms: number): number => Math.max(0, now.wallMs - now.monotonicMs + ms);
    const file = statementsOf(db);
    const places = [...source.regions].map(([region, location]) => ({ region, location }));
    db.transaction(() => {
      const unsavedAtStart = this.#unsaved.size;
      for (const app of this.#unsaved) {
        if (this.#unsaved.size < unsavedAtStart && monotonicMs() > untilMs) break;
        const entry = mirror.get(app);
        const part = this.#partOf(app);
        this.#unsaved.delete(app);
        if (entry === undefined || part === undefined) {
          file.remove(app);
          this.#saved.delete(app);
          continue;
        }
        const times: Times = [
          toWallMs(entry.atMs),
          entry.staleSinceMs === undefined ? null : toWallMs(entry.staleSinceMs),
        ];
        if (!this.#patch(file, app, part, times))
          this.#replace(file, app, part, times, toWallMs(mirror.currentAtOf(entry)));
      }
      // Advance the contact time only when all changes are saved. Otherwise, an unsaved app would look current after a
      // crash.
      if (this.#unsaved.size === 0)
        this.#savedContactMs = Math.min(mirror.currentAtMs, ...mirror.lateApps().map(([, atMs]) => atMs));
      db.prepare("REPLACE INTO link VALUES (1, ?, ?)").run(toWallMs(this.#savedContactMs), JSON.stringify(places));
    })();
  }

  /** Appends the app's changes as a patch. Returns false if the app has to be written in full instead. */
  #patch(file: Statements, app: string, part: FleetPart, times: Times): boolean {
    const saved = this.#saved.get(app);
    if (saved === undefined) return false;
    const text = JSON.stringify(patchOf(saved.part, part) ?? {});
    saved.part = part;
    saved.charsLeft -= Math.max(PATCH_CHARS_MIN, text.length);
    if (saved.charsLeft >= 0) file.append.run(app, saved.base, text, ...times);
    return saved.charsLeft >= 0;
  }

  #replace(file: Statements, app: string, part: FleetPart, times: Times, currentAtMs: number): void {
    const text = JSON.stringify(part);
    const [base, staleSinceMs] = times;
    if (this.#saved.has(app)) file.remove(app);
    const isPatched = text.length >= PATCHED_CHARS_MIN;
    // A large app is flagged as stale in `apps`, and an empty patch carries its real times (see `SCHEMA`).
    file.put.run(app, text, base, isPatched ? currentAtMs : staleSinceMs);
    if (isPatched) file.append.run(app, base, "{}", ...times);
    this.#saved.set(app, isPatched ? { part, base, charsLeft: text.length } : undefined);
  }

  /**
   * Runs `work`, and returns whether it succeeded. After an error it deletes the file, so that the next save starts a
   * new one.
   */
  #deleteFileOnError(work: () => void): boolean {
    try {
      work();
      this.#isFailing = false;
      return true;
    } catch (err) {
      if (!this.#isFailing)
        this.#options.log.warn(
          { err, path: this.#path },
          "cannot save the subscribed apps for the next start, so the file will be recreated",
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
    this.#isDeletionPending = true;
    for (const suffix of ["", "-wal", "-shm"]) rmSync(this.#path + suffix, { force: true, recursive: true });
    this.#isDeletionPending = false;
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
