/**
 * Queues a worker's changed apps, and writes them to the cache file that the worker loads at its next start. Each app's
 * state (`part`) comes from `link.mirror`, the in-memory copy of what a router has sent. Each save also records the
 * time up to which the file is current, so that the next process knows how old the data is.
 */
import type { Database } from "@patina/sqlite";
import { monotonicMs, systemNow } from "@patina/system";
import type { FleetPart, WorkerSource } from "@patina/view";
import {
  type FollowedTables,
  prepareStatements,
  type Statements,
  saveContactTimeAndRegions,
} from "./followed-tables.js";

export class SaveQueue {
  readonly #source: WorkerSource;
  /** Writes the file's rows. `tables.apps` lists the apps that the file currently has. */
  readonly #tables: FollowedTables;
  readonly #unsaved = new Set<string>();
  /** The monotonic time up to which the file has all of the router's changes. */
  #fileCurrentAtMs = -Infinity;

  constructor(source: WorkerSource, tables: FollowedTables) {
    this.#source = source;
    this.#tables = tables;
  }

  get size(): number {
    return this.#unsaved.size;
  }

  get hasAnythingToSave(): boolean {
    const lastContactMs = this.#source.link.mirror.currentAtMs;
    // Even if no app has changed, a new contact with a router is worth saving: it shows that the apps are still
    // current.
    const hasNewContact = this.#tables.apps.size > 0 && lastContactMs !== this.#fileCurrentAtMs;
    return this.#unsaved.size > 0 || hasNewContact;
  }

  /** Queues a changed app, or returns false if the change does not affect the file. */
  add(app: string): boolean {
    const needsWriteOrRemoval = this.#tables.apps.has(app) || this.#partToSave(app) !== undefined;
    if (needsWriteOrRemoval) this.#unsaved.add(app);
    return needsWriteOrRemoval;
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

  /**
   * Saves queued apps and the time up to which the file is current, in one transaction. The apps that it has not
   * reached by the deadline `untilMs` stay queued.
   */
  saveTo(db: Database, untilMs: number): void {
    // Monotonic times mean nothing to the next process, so the file has wall-clock times.
    const now = systemNow();
    const toWallMs = (ms: number): number => Math.max(0, now.wallMs - now.monotonicMs + ms);
    const statements = prepareStatements(db);
    const locations = [...this.#source.regions].map(([region, location]) => ({ region, location }));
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
    // If possible, write only the difference from the state that the file already has.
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

  /** Queues all saved apps again. Call it when the file is discarded. */
  requeueForEmptyFile(): void {
    for (const app of this.#tables.apps.keys()) this.#unsaved.add(app);
    // The next file starts empty, so queued removals are no longer needed.
    for (const app of this.#unsaved) if (this.#partToSave(app) === undefined) this.#unsaved.delete(app);
    this.#tables.apps.clear();
  }
}
