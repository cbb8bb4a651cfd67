/**
 * Keeps a copy of the apps that this worker subscribes to ("follows") in the SQLite file `followed.db`. After a
 * restart, the worker can then resolve their machines in other regions even if no router is reachable.
 *
 * This class decides when to save. Each save writes the changed apps, and the time of the last contact with a router,
 * from which the next start computes the apps' ages.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Daemon } from "@patina/daemon";
import { monotonicMs, systemNow } from "@patina/system";
import type { View, WorkerSource } from "@patina/view";
import { DeadlineTimer } from "./deadline-timer.js";
import { FollowedDatabase } from "./followed-database.js";
import { FollowedTables } from "./followed-tables.js";
import { loadSavedApps } from "./load-followed.js";
import { LogRestarter } from "./log-restarter.js";
import { SaveQueue } from "./save-queue.js";

/** The delay before changes are saved. A crash loses the changes made during this time. */
const SAVE_AFTER_MS = 500;
/** A save stops taking apps after this long, so as not to block the thread. The next save follows immediately. */
const SAVING_MS_MAX = 2;
const NO_DEADLINE = Infinity;
/**
 * How often the contact time is saved if no app changes. After a crash, ages are overestimated by at most this much.
 */
const CONTACT_EVERY_MS = 30_000;

export interface FollowedFileOptions {
  readonly dir: string;
  readonly log: Pick<Daemon["log"], "warn">;
  /** Has the connection to a router (`link`), and the apps that the router has sent (`link.mirror`). */
  readonly source: WorkerSource;
  /** The cache that serves lookups. The apps loaded from the file are added to this cache. */
  readonly view: View;
  /** How long an app's machines remain usable without contact to a router. */
  readonly keepMs: number;
  /** Flushes a database's write-ahead log on another thread, so that the log starts again from its beginning. */
  readonly restartLog: Daemon["restartWalOf"];
}

export class FollowedFile {
  /** Reads and writes the file's rows. `tables.apps` lists the apps that the file currently has. */
  readonly #tables = new FollowedTables();
  /** The changed apps that have yet to be written. */
  readonly #queue: SaveQueue;
  readonly #file: FollowedDatabase;
  readonly #logRestarter: LogRestarter;
  readonly #saveTimer = new DeadlineTimer(() => this.#onSaveDue());

  /** Loads the saved apps into the view, marked as stale, and starts saving changes. */
  constructor(options: FollowedFileOptions) {
    const { dir, log, source } = options;
    const path = join(dir, "followed.db");
    this.#queue = new SaveQueue(source, this.#tables);
    this.#logRestarter = new LogRestarter(() => options.restartLog(path));
    // The file is only a cache. After any error, `discardOnError` deletes the file, and all apps are queued again.
    this.#file = new FollowedDatabase({ path, log, deleteFiles, onDiscarded: () => this.#queue.requeueForEmptyFile() });
    if (existsSync(path)) this.#file.discardOnError(() => loadSavedApps(this.#file.open(), this.#tables, options));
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
    const isSaved = this.#file.discardOnError(() => {
      this.#save(monotonicMs() + SAVING_MS_MAX);
      const { connection } = this.#file;
      if (connection !== undefined) this.#logRestarter.restartIfLong(connection);
    });
    const hasUnsavedApps = this.#queue.size > 0;
    const ranOutOfTime = isSaved && hasUnsavedApps;
    if (ranOutOfTime) return this.#saveWithin(0);
    // Come back later to retry a failed save, or to update the contact time of the saved apps.
    if (hasUnsavedApps || this.#tables.apps.size > 0) this.#saveWithin(CONTACT_EVERY_MS);
  }

  #save(untilMs: number): void {
    if (this.#queue.hasAnythingToSave) this.#queue.saveTo(this.#file.open(), untilMs);
  }

  /**
   * Waits until the other thread has finished with the write-ahead log. Await this before `close`. Otherwise the last
   * save could fail, and a failed save deletes the file.
   */
  async waitForLogRestart(): Promise<void> {
    await this.#logRestarter.inProgress;
  }

  close(): void {
    this.#saveTimer.close();
    this.#file.discardOnError(() => this.#save(NO_DEADLINE));
    this.#file.close();
  }
}

function deleteFiles(path: string): void {
  for (const suffix of ["", "-wal", "-shm"]) rmSync(path + suffix, { force: true, recursive: true });
}
