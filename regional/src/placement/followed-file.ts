/**
 * Keeps a copy of the apps that this worker subscribes to ("follows") in the SQLite file `followed.db`. After a
 * restart, the worker can then resolve their machines in other regions even if no router is reachable.
 *
 * Each save writes the changed apps, and the time up to which the file is current, from which the next start computes
 * the apps' ages. The file is only a cache, so it is never repaired: any error deletes it, and the next save creates a
 * new one.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Daemon } from "@patina/daemon";
import { Database } from "@patina/sqlite";
import { monotonicMs, systemNow } from "@patina/system";
import { type FleetPart, type View, withoutCheckOutputs, type WorkerSource } from "@patina/view";
import {
  CREATE_TABLES,
  expireApps,
  FollowedTables,
  prepareStatements,
  readRegions,
  saveContactTimeAndRegions,
  type Statements,
} from "./followed-tables.ts";

/** The delay before changes are saved. A crash loses the changes made during this time. */
const SAVE_AFTER_MS = 500;
/** A save stops taking apps after this long, so as not to block the thread. The next save follows immediately. */
const SAVING_MS_MAX = 2;
const NO_DEADLINE = Infinity;
/**
 * How often the contact time is saved if no app changes. After a crash, ages are overestimated by at most this much.
 */
const CONTACT_EVERY_MS = 30_000;
/** The write-ahead log is restarted once it has this many pages. */
const LOG_PAGES_MAX = 1000;

/** To avoid waiting for the disk, the setup runs without syncs, and another thread checkpoints the log. */
const SCHEMA = `
  PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0; PRAGMA cache_size = -1024;${CREATE_TABLES}
  PRAGMA synchronous = NORMAL;`;

interface FollowedFileOptions {
  readonly dir: string;
  readonly log: Pick<Daemon["log"], "warn">;
  readonly source: WorkerSource;
  readonly view: View;
  /** How long an app's machines remain usable without contact to a router. */
  readonly keepMs: number;
  readonly restartLog: Daemon["restartWalOf"];
}

export class FollowedFile {
  readonly #options: FollowedFileOptions;
  readonly #source: WorkerSource;
  readonly #path: string;
  readonly #tables = new FollowedTables();
  readonly #unsaved = new Set<string>();
  /** The monotonic time up to which the file has all of the router's changes. */
  #fileCurrentAtMs = -Infinity;
  #db: Database | undefined;
  #nextSave: { readonly dueMs: number; readonly timer: NodeJS.Timeout } | undefined;
  /** Set while another thread is restarting the log. Nothing may be written until it has finished. */
  #logRestart: Promise<void> | undefined;
  #hasUnsavedRegions = false;
  #isDeletionPending = false;
  #hasLoggedFailure = false;
  #isClosed = false;

  /** Loads the saved apps into the view, marked as stale, and starts saving changes. */
  constructor(options: FollowedFileOptions) {
    const { dir, source } = options;
    this.#options = options;
    this.#source = source;
    this.#path = join(dir, "followed.db");
    if (existsSync(this.#path)) this.#discardOnError(() => this.#load());
    source.link.mirror.onChanged((app) => this.#queueSave(app));
    source.onDropped((app) => this.#queueSave(app));
    source.link.onStatusChange(() => this.#saveWithin(SAVE_AFTER_MS));
  }

  /**
   * Waits until the other thread has finished with the write-ahead log. Await this before `close`. Otherwise the last
   * save could fail, and a failed save deletes the file.
   */
  async waitForLogRestart(): Promise<void> {
    await this.#logRestart;
  }

  /** Saves the fleet's regions even if the worker subscribes to no app. */
  saveRegions(): void {
    this.#hasUnsavedRegions = true;
    this.#saveWithin(SAVE_AFTER_MS);
  }

  close(): void {
    clearTimeout(this.#nextSave?.timer);
    this.#isClosed = true;
    this.#discardOnError(() => this.#save(NO_DEADLINE));
    this.#db?.close();
  }

  #load(): void {
    const { source, view, keepMs } = this.#options;
    const db = this.#open();
    const now = systemNow();
    // Converts a saved time to the monotonic clock. If the wall clock was set back, the result must still not lie in
    // the future.
    const toMonotonic = (ms: number): number => now.monotonicMs - Math.max(0, now.wallMs - ms);
    expireApps(db, now.wallMs - keepMs);
    source.setRegions(readRegions(db));
    for (const { app, part, arrivedMs, staleSinceMs } of this.#tables.read(db)) {
      const hasAllColumns = part.short !== true;
      source.link.subscribe(app, hasAllColumns, {
        part: withoutCheckOutputs(part), // Stored by 0.7.0 with outputs.
        atMs: toMonotonic(arrivedMs),
        staleSinceMs: toMonotonic(staleSinceMs),
      });
      view.adopt(app, hasAllColumns ? "rows" : "endpoints");
    }
  }

  #queueSave(app: string): void {
    const needsWriteOrRemoval = this.#tables.apps.has(app) || this.#partToSave(app) !== undefined;
    if (!needsWriteOrRemoval) return;
    this.#unsaved.add(app);
    this.#saveWithin(SAVE_AFTER_MS);
  }

  /**
   * Returns the app's state, or undefined if the state is not worth saving. An app that runs nowhere is saved only if
   * its `names` list apps that differ from it only in case, which lets a DNS lookup of `shop` find `Shop`.
   */
  #partToSave(app: string): FleetPart | undefined {
    const part = this.#source.link.mirror.get(app)?.part;
    if (part === undefined) return undefined;
    return part.regions.length > 0 || part.names !== undefined ? part : undefined;
  }

  /** Brings the next save forward if necessary, but never postpones it. */
  #saveWithin(delayMs: number): void {
    const dueMs = monotonicMs() + delayMs;
    if (this.#isClosed || (this.#nextSave?.dueMs ?? Infinity) <= dueMs) return;
    clearTimeout(this.#nextSave?.timer);
    this.#nextSave = { dueMs, timer: setTimeout(() => this.#onSaveDue(), delayMs).unref() };
  }

  #onSaveDue(): void {
    this.#nextSave = undefined;
    if (this.#logRestart !== undefined) return this.#saveWithin(SAVE_AFTER_MS);
    const isSaved = this.#discardOnError(() => {
      this.#save(monotonicMs() + SAVING_MS_MAX);
      this.#restartLogIfLong();
    });
    const hasUnsavedApps = this.#unsaved.size > 0;
    const ranOutOfTime = isSaved && hasUnsavedApps;
    if (ranOutOfTime) return this.#saveWithin(0);
    // Come back later to retry a failed save, or to update the contact time of the saved apps.
    if (hasUnsavedApps || this.#tables.apps.size > 0) this.#saveWithin(CONTACT_EVERY_MS);
  }

  /**
   * Saves queued apps and the time up to which the file is current, in one transaction. The apps that it has not
   * reached by the deadline `untilMs` stay queued.
   */
  #save(untilMs: number): void {
    // Even if no app has changed, a new contact with a router is worth saving, because it confirms the saved apps.
    const hasNewContact = this.#tables.apps.size > 0 && this.#source.link.mirror.currentAtMs !== this.#fileCurrentAtMs;
    if (this.#unsaved.size === 0 && !hasNewContact && !this.#hasUnsavedRegions) return;
    this.#hasUnsavedRegions = false;
    const db = this.#open();
    // Monotonic times mean nothing to the next process, so the file has wall-clock times.
    const now = systemNow();
    const toWallMs = (ms: number): number => Math.max(0, now.wallMs - now.monotonicMs + ms);
    const statements = prepareStatements(db);
    const regions = this.#source.hasMetRouter ? [...this.#source.regions] : [];
    const locations = regions.map(([region, location]) => ({ region, location }));
    db.transaction(() => {
      this.#drainUntil(untilMs, (app) => this.#writeOrRemoveApp(app, statements, toWallMs));
      // Advance the file's time only when all changes are saved, or an unsaved app would look current after a crash.
      if (this.#unsaved.size === 0) this.#fileCurrentAtMs = this.#allAppsCurrentAtMs();
      saveContactTimeAndRegions(db, toWallMs(this.#fileCurrentAtMs), locations);
    })();
  }

  /** Saves queued apps until the deadline `untilMs`, but always at least one app. */
  #drainUntil(untilMs: number, save: (app: string) => void): void {
    let hasSavedAny = false;
    for (const app of this.#unsaved) {
      if (hasSavedAny && monotonicMs() > untilMs) break;
      this.#unsaved.delete(app);
      save(app);
      hasSavedAny = true;
    }
  }

  #writeOrRemoveApp(app: string, statements: Statements, toWallMs: (ms: number) => number): void {
    const { mirror } = this.#source.link;
    const entry = mirror.get(app);
    const part = this.#partToSave(app);
    if (entry === undefined || part === undefined) return this.#tables.remove(statements, app);
    // If this app's updates have stopped, the app is older than the file as a whole, so record when they stopped.
    const staleSinceMs = entry.staleSinceMs === undefined ? null : toWallMs(entry.staleSinceMs);
    const state = { app, part, arrivedMs: toWallMs(entry.atMs), staleSinceMs };
    const isSavedAsPatch = this.#tables.tryPatch(statements, state);
    if (isSavedAsPatch) return;
    const lastUpToDateMs = toWallMs(mirror.currentAtOf(entry));
    this.#tables.writeInFull(statements, state, lastUpToDateMs);
  }

  /** Returns the time up to which every app's changes have arrived, including the apps whose updates are delayed. */
  #allAppsCurrentAtMs(): number {
    const { mirror } = this.#source.link;
    const lastContactMs = mirror.currentAtMs;
    const delayedAppsCurrentAtMs = mirror.lateApps().map(([, atMs]) => atMs);
    return Math.min(lastContactMs, ...delayedAppsCurrentAtMs);
  }

  /**
   * The main thread must not wait for the disk. A commit waits only if it has to checkpoint the write-ahead log, or
   * restart the log from its beginning, so another thread does both.
   */
  #restartLogIfLong(): void {
    if (this.#db === undefined) return;
    // `NOOP` only reports the log's length in pages.
    const [state] = this.#db.pragma("wal_checkpoint(NOOP)") as { log: number }[];
    if (state === undefined || state.log < LOG_PAGES_MAX) return;
    // A failure can be ignored here: the next save either tries again, or runs into the same error itself.
    const finish = (): void => void (this.#logRestart = undefined);
    this.#logRestart = this.#options.restartLog(this.#path).then(finish, finish);
  }

  #open(): Database {
    if (this.#db !== undefined) return this.#db;
    // A discarded file must not be reused, or its outdated apps would count as current again.
    if (this.#isDeletionPending) this.#deleteFiles();
    this.#db = new Database(this.#path);
    return this.#db.exec(SCHEMA);
  }

  /** Runs `work`, and returns whether it succeeded. */
  #discardOnError(work: () => void): boolean {
    try {
      work();
      this.#hasLoggedFailure = false;
      return true;
    } catch (err) {
      const message = "cannot save the subscribed apps for the next start, so the file will be recreated";
      if (!this.#hasLoggedFailure) this.#options.log.warn({ err, path: this.#path }, message);
      this.#hasLoggedFailure = true;
      this.#discard();
      return false;
    }
  }

  /** Deletes the file, and queues its apps again. */
  #discard(): void {
    this.#db?.close();
    this.#db = undefined;
    for (const app of this.#tables.apps.keys()) this.#unsaved.add(app);
    // The next file starts empty, so queued removals are no longer needed.
    for (const app of this.#unsaved) if (this.#partToSave(app) === undefined) this.#unsaved.delete(app);
    this.#tables.apps.clear();
    try {
      this.#deleteFiles();
    } catch {
      // The disk is read-only. The next `#open` tries again.
    }
  }

  #deleteFiles(): void {
    this.#isDeletionPending = true;
    for (const suffix of ["", "-wal", "-shm"]) rmSync(this.#path + suffix, { force: true, recursive: true });
    this.#isDeletionPending = false;
  }
}
