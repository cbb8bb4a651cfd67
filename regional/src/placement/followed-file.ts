/**
 * Keeps a copy of the apps that this worker subscribes to ("follows") in the SQLite file `followed.db`. After a
 * restart, the worker can then resolve their machines in other regions even if no router is reachable.
 *
 * This class opens the file, and decides when to save. `SaveQueue` writes the changed apps, and the time of the last
 * contact with a router, from which the next start computes the apps' ages. The file is only a cache, so after any
 * error it is deleted and written again.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Daemon } from "@patina/daemon";
import { Database } from "@patina/sqlite";
import { monotonicMs, systemNow } from "@patina/system";
import type { View, WorkerSource } from "@patina/view";
import { DeadlineTimer } from "./deadline-timer.js";
import { CREATE_TABLES, FollowedTables } from "./followed-tables.js";
import { loadSavedApps } from "./load-followed.js";
import { LogRestarter } from "./log-restarter.js";
import { SaveQueue } from "./save-queue.js";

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
  /** Has the connection to a router (`link`), and the apps that the router has sent (`link.mirror`). */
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
  readonly #queue: SaveQueue;
  /** Reads and writes the file's rows. Its `apps` are those that the file currently has. */
  readonly #tables = new FollowedTables();
  readonly #saveTimer = new DeadlineTimer(() => this.#onSaveDue());
  #db: Database | undefined;
  /**
   * True if a failed file could not be deleted yet. It must not be reused, or its outdated apps would count as current
   * again.
   */
  #isDeletionPending = false;
  #hasLoggedFailure = false;
  readonly #logRestarter = new LogRestarter(() => this.#options.restartLog(this.#path));

  /** Loads the saved apps into the view, marked as stale, and starts saving changes. */
  constructor(options: FollowedFileOptions) {
    const { dir, source } = options;
    this.#options = options;
    this.#path = join(dir, "followed.db");
    this.#queue = new SaveQueue(source, this.#tables);
    if (existsSync(this.#path))
      this.#deleteFileOnError(() => loadSavedApps(this.#open().exec(SCHEMA), this.#tables, options));
    source.link.mirror.onChanged((app) => this.#queueSave(app));
    source.onDropped((app) => this.#queueSave(app));
    source.link.onStatusChange(() => this.#saveWithin(SAVE_AFTER_MS));
  }

  #queueSave(app: string): void {
    const isQueued = this.#queue.add(app);
    if (isQueued) this.#saveWithin(SAVE_AFTER_MS);
  }

  #saveWithin(ms: number): void {
    this.#saveTimer.runWithin(ms, systemNow().monotonicMs);
  }

  #onSaveDue(): void {
    // Postpone the save while another thread is working on the write-ahead log.
    if (this.#logRestarter.inProgress !== undefined) return this.#saveWithin(SAVE_AFTER_MS);
    const isSaved = this.#deleteFileOnError(() => {
      this.#save(monotonicMs() + SAVING_MS_MAX);
      if (this.#db !== undefined) this.#logRestarter.restartIfLong(this.#db);
    });
    if (this.#queue.size === 0 && this.#tables.apps.size === 0) return;
    // Continue at once if the time slice left apps unsaved. Otherwise, come back to save the contact time, or to
    // retry.
    const ranOutOfTime = isSaved && this.#queue.size > 0;
    this.#saveWithin(ranOutOfTime ? 0 : CONTACT_EVERY_MS);
  }

  #save(untilMs: number): void {
    if (!this.#queue.hasAnythingToSave) return;
    const db = this.#db ?? this.#open().exec(SCHEMA);
    this.#queue.saveTo(db, untilMs);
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
    this.#queue.requeueForEmptyFile();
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
