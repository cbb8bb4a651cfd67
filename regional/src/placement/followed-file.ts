/**
 * Saves the other regions' machines of the apps that this worker subscribes to ("follows"), in the SQLite file
 * `followed.db`. After a restart, the worker can then resolve those apps even if no router is reachable. The data comes
 * from `link.mirror`, the in-memory cache of what the router has sent, where an app's state is called a `part`.
 *
 * 1. At startup, the saved apps are loaded into the mirror, marked as stale.
 * 2. A changed app is queued, and saved half a second later in a short transaction.
 * 3. Each save also records the last contact with a router, from which the next start computes the apps' ages.
 *
 * The file is only a cache, so after any error it is deleted, and all apps are queued again.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Daemon } from "@patina/daemon";
import { Database } from "@patina/sqlite";
import { monotonicMs, systemNow } from "@patina/system";
import type { FleetPart, View, WorkerSource } from "@patina/view";
import { DeadlineTimer } from "./deadline-timer.js";
import { CREATE_TABLES, FollowedTables, prepareStatements, type Statements, writeContact } from "./followed-tables.js";
import { loadSavedApps } from "./load-followed.js";
import { LogRestarter } from "./log-restarter.js";

/** To avoid waiting for the disk, the setup runs without syncs, and log checkpoints are left to `LogRestarter`. */
const SCHEMA = `
  PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0; PRAGMA cache_size = -1024;${CREATE_TABLES}
  PRAGMA synchronous = NORMAL;`;

/** The delay before changes are saved. A crash loses the changes made during this time. */
const SAVE_AFTER_MS = 500;
/**
 * After this time, a transaction takes no further apps, so as not to block the thread. The next transaction follows
 * immediately.
 */
const SAVING_MS_MAX = 2;
const NO_DEADLINE = Infinity;
/** Without changes, the contact time is saved this often. After a crash, ages are at most this much too high. */
const CONTACT_EVERY_MS = 30_000;

export interface FollowedFileOptions {
  readonly dir: string;
  readonly log: Pick<Daemon["log"], "warn">;
  /** Has the connection to a router (`link`), and the regions' locations. */
  readonly source: WorkerSource;
  /** The cache that serves lookups. Each loaded app is added to its subscriptions. */
  readonly view: View;
  /** How long an app's machines remain usable without contact to a router. */
  readonly keepMs: number;
  /** Checkpoints and restarts a database's write-ahead log in another thread. */
  readonly restartLog: Daemon["restartLogOf"];
}

export class FollowedFile {
  readonly #options: FollowedFileOptions;
  readonly #path: string;
  readonly #unsaved = new Set<string>();
  /** Reads and writes the file's rows. Its `apps` are those that the file currently has. */
  readonly #tables = new FollowedTables();
  readonly #saveTimer = new DeadlineTimer(() => this.#onSaveDue());
  #db: Database | undefined;
  /** The monotonic time up to which the file has all of the router's changes. */
  #savedContactMs = -Infinity;
  /**
   * True if a failed file could not be deleted yet. It must not be reused, or its outdated apps would count as current
   * again.
   */
  #isDeletionPending = false;
  #hasLoggedFailure = false;
  readonly #logRestarter = new LogRestarter(() => this.#options.restartLog(this.#path));

  /** Loads the saved apps into the view, and starts saving changes. */
  constructor(options: FollowedFileOptions) {
    const { dir, source } = options;
    this.#options = options;
    this.#path = join(dir, "followed.db");
    if (existsSync(this.#path))
      this.#deleteFileOnError(() => loadSavedApps(this.#open().exec(SCHEMA), this.#tables, options));
    source.link.mirror.onChanged((app) => this.#queueSave(app));
    source.onDropped((app) => this.#queueSave(app));
    source.link.onStatusChange(() => this.#saveWithin(SAVE_AFTER_MS));
  }

  #queueSave(app: string): void {
    const needsWriteOrRemoval = this.#tables.apps.has(app) || this.#partToSave(app) !== undefined;
    if (!needsWriteOrRemoval) return;
    this.#unsaved.add(app);
    this.#saveWithin(SAVE_AFTER_MS);
  }

  /**
   * The app's state, or undefined if it is not worth saving. An app that runs nowhere is saved only if its `names` lead
   * to other apps, as `shop` leads to `Shop` in DNS.
   */
  #partToSave(app: string): FleetPart | undefined {
    const part = this.#options.source.link.mirror.get(app)?.part;
    if (part === undefined) return undefined;
    return part.regions.length > 0 || part.names !== undefined ? part : undefined;
  }

  #saveWithin(ms: number): void {
    this.#saveTimer.runWithin(ms, systemNow().monotonicMs);
  }

  #onSaveDue(): void {
    if (this.#logRestarter.inProgress !== undefined) return this.#saveWithin(SAVE_AFTER_MS);
    const isSaved = this.#deleteFileOnError(() => {
      this.#save(monotonicMs() + SAVING_MS_MAX);
      if (this.#db !== undefined) this.#logRestarter.restartIfLong(this.#db);
    });
    if (this.#unsaved.size === 0 && this.#tables.apps.size === 0) return;
    // Continue at once if the time slice left apps unsaved. Otherwise, come back to save the contact time, or to
    // retry.
    const ranOutOfTime = isSaved && this.#unsaved.size > 0;
    this.#saveWithin(ranOutOfTime ? 0 : CONTACT_EVERY_MS);
  }

  /** Saves the changed apps and the contact time. It stops at `untilMs`, but only after saving at least one app. */
  #save(untilMs: number): void {
    const { source } = this.#options;
    const { mirror } = source.link;
    const hasNewContact = this.#tables.apps.size > 0 && mirror.currentAtMs !== this.#savedContactMs;
    if (this.#unsaved.size === 0 && !hasNewContact) return;
    const db = this.#db ?? this.#open().exec(SCHEMA);
    const now = systemNow();
    const toWallMs = (ms: number): number => Math.max(0, now.wallMs - now.monotonicMs + ms);
    const statements = prepareStatements(db);
    const places = [...source.regions].map(([region, location]) => ({ region, location }));
    db.transaction(() => {
      const unsavedAtStart = this.#unsaved.size;
      for (const app of this.#unsaved) {
        const hasSavedAny = this.#unsaved.size < unsavedAtStart;
        if (hasSavedAny && monotonicMs() > untilMs) break;
        this.#unsaved.delete(app);
        this.#writeOrRemoveApp(app, statements, toWallMs);
      }
      // Advance the contact time only when all changes are saved. Otherwise, an unsaved app would look current after a
      // crash.
      if (this.#unsaved.size === 0) this.#savedContactMs = this.#allAppsCurrentAtMs();
      writeContact(db, toWallMs(this.#savedContactMs), places);
    })();
  }

  #writeOrRemoveApp(app: string, statements: Statements, toWallMs: (ms: number) => number): void {
    const { mirror } = this.#options.source.link;
    const entry = mirror.get(app);
    const part = this.#partToSave(app);
    if (entry === undefined || part === undefined) return this.#tables.remove(statements, app);
    const staleSinceMs = entry.staleSinceMs === undefined ? null : toWallMs(entry.staleSinceMs);
    const state = { app, part, arrivedMs: toWallMs(entry.atMs), staleSinceMs };
    const isSavedAsPatch = this.#tables.tryPatch(statements, state);
    if (isSavedAsPatch) return;
    const lastUpToDateMs = toWallMs(mirror.currentAtOf(entry));
    this.#tables.writeInFull(statements, state, lastUpToDateMs);
  }

  /** The time up to which all of the router's changes have arrived, even for the apps whose updates are delayed. */
  #allAppsCurrentAtMs(): number {
    const { mirror } = this.#options.source.link;
    const lastContactMs = mirror.currentAtMs;
    const delayedAppsCurrentAtMs = mirror.lateApps().map(([, atMs]) => atMs);
    return Math.min(lastContactMs, ...delayedAppsCurrentAtMs);
  }

  /**
   * Waits until the other thread has finished with the log. Await it before `close`, or the last save could fail and
   * delete the file.
   */
  async settled(): Promise<void> {
    await this.#logRestarter.inProgress;
  }

  close(): void {
    this.#saveTimer.close();
    this.#deleteFileOnError(() => this.#save(NO_DEADLINE));
    this.#db?.close();
  }

  /**
   * Runs `work`, and returns whether it succeeded. After an error it deletes the file, so that the next save starts a
   * new one.
   */
  #deleteFileOnError(work: () => void): boolean {
    try {
      work();
      this.#hasLoggedFailure = false;
      return true;
    } catch (err) {
      if (!this.#hasLoggedFailure)
        this.#options.log.warn(
          { err, path: this.#path },
          "cannot save the subscribed apps for the next start, so the file will be recreated",
        );
      this.#hasLoggedFailure = true;
      this.#discardFileAndRequeueApps();
      return false;
    }
  }

  #discardFileAndRequeueApps(): void {
    this.#db?.close();
    this.#db = undefined;
    for (const app of this.#tables.apps.keys()) this.#unsaved.add(app);
    // The next file starts empty, so queued removals are no longer needed.
    for (const app of this.#unsaved) if (this.#partToSave(app) === undefined) this.#unsaved.delete(app);
    this.#tables.apps.clear();
    try {
      this.#delete();
    } catch {
      // The disk is read-only. The next save tries again.
    }
  }

  #open(): Database {
    if (this.#isDeletionPending) this.#delete();
    this.#db ??= new Database(this.#path);
    return this.#db;
  }

  #delete(): void {
    this.#isDeletionPending = true;
    for (const suffix of ["", "-wal", "-shm"]) rmSync(this.#path + suffix, { force: true, recursive: true });
    this.#isDeletionPending = false;
  }
}
