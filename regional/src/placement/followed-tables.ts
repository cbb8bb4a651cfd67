/**
 * The format of `followed.db`, in which a worker saves the apps that it subscribes to. `FollowedFile` decides when to
 * read and write. An app's state, with its machines in other regions, is called a `part`.
 *
 * Each app is one row of `apps`. A change replaces a small app's row, but a large app's changes are appended to
 * `patches` instead. The single row of `link` has the time of the last contact with a router, and the known regions.
 */
import type { Database } from "@patina/sqlite";
import { applyPatch, type FleetPart, type KnownPlace, type PartPatch } from "@patina/view";
import { PatchSeries } from "./patch-series.js";

/**
 * All times are Unix milliseconds. If an app has patches, the times of its last patch apply.
 *
 *   arrived       when this state of the app was received
 *   stale_since   when routers stopped keeping it up to date, or null if they still do
 *   base          the row in `apps` that a patch applies to, identified by that row's `arrived`
 */
export const CREATE_TABLES = `
  CREATE TABLE IF NOT EXISTS apps (app TEXT PRIMARY KEY, part TEXT NOT NULL, arrived REAL NOT NULL, stale_since REAL);
  CREATE TABLE IF NOT EXISTS patches (app TEXT NOT NULL, base REAL NOT NULL, patch TEXT NOT NULL, arrived REAL NOT NULL, stale_since REAL);
  CREATE INDEX IF NOT EXISTS patches_by_app ON patches (app);
  CREATE TABLE IF NOT EXISTS link (one INTEGER PRIMARY KEY, current_at REAL NOT NULL, regions TEXT NOT NULL);`;

/** An app whose JSON is shorter than this fits into one page, so it is always written in full rather than patched. */
const PATCHED_CHARS_MIN = 4096;

interface SavedApp {
  readonly app: string;
  readonly part: FleetPart;
  readonly arrivedMs: number;
  readonly staleSinceMs: number | null;
}

export interface Statements {
  readonly putApp: { run(app: string, part: string, arrivedMs: number, staleSinceMs: number | null): void };
  readonly appendPatch: {
    run(app: string, base: number, patch: string, arrivedMs: number, staleSinceMs: number | null): void;
  };
  readonly remove: (app: string) => void;
}

export function prepareStatements(db: Database): Statements {
  const deletions = ["apps", "patches"].map((table) => db.prepare(`DELETE FROM ${table} WHERE app = ?`));
  return {
    putApp: db.prepare("REPLACE INTO apps VALUES (?, ?, ?, ?)"),
    appendPatch: db.prepare("INSERT INTO patches VALUES (?, ?, ?, ?, ?)"),
    remove: (app: string): void => deletions.forEach((it) => it.run(app)),
  };
}

export class FollowedTables {
  /** The apps in the file, and how each one's next change will be saved. */
  readonly apps = new Map<string, PatchSeries | "in-full">();

  /** Reads all apps, with their patches applied. `expireApps` must have run, which marks every app as stale. */
  *read(db: Database): Generator<SavedApp & { readonly staleSinceMs: number }> {
    type Row = [app: string, text: string, arrivedMs: number, staleSinceMs: number];
    const rows = db.prepare<[], Row>("SELECT app, part, arrived, stale_since FROM apps").raw();
    const patches = db
      .prepare<[string], Row>("SELECT app, patch, arrived, stale_since FROM patches WHERE app = ? ORDER BY rowid")
      .raw();
    for (const baseRow of rows.iterate()) {
      const [app, text] = baseRow;
      const isSmallApp = text.length < PATCHED_CHARS_MIN;
      const patchRows = isSmallApp ? [] : patches.all(app);
      let part = JSON.parse(text) as FleetPart;
      for (const [, patch] of patchRows) part = applyPatch(part, JSON.parse(patch) as PartPatch);
      const [, , arrivedMs, staleSinceMs] = patchRows.at(-1) ?? baseRow;
      yield { app, part, arrivedMs, staleSinceMs };
      // The caller has now loaded the app. Even a large one is written in full at its first change after a start.
      this.apps.set(app, "in-full");
    }
  }

  /** Appends the app's changes as a patch. Returns false if the app has to be written in full instead. */
  tryPatch(statements: Statements, { app, part, arrivedMs, staleSinceMs }: SavedApp): boolean {
    const series = this.apps.get(app);
    if (series === undefined || series === "in-full") return false;
    const patch = series.nextPatch(part);
    if (patch === undefined) return false;
    statements.appendPatch.run(app, series.baseArrivedMs, patch, arrivedMs, staleSinceMs);
    return true;
  }

  /** `currentAtMs` is the last time at which the app was known to be up to date. */
  writeInFull(statements: Statements, { app, part, arrivedMs, staleSinceMs }: SavedApp, currentAtMs: number): void {
    const text = JSON.stringify(part);
    if (this.apps.has(app)) statements.remove(app);
    const isSmallApp = text.length < PATCHED_CHARS_MIN;
    if (isSmallApp) {
      statements.putApp.run(app, text, arrivedMs, staleSinceMs);
      this.apps.set(app, "in-full");
      return;
    }
    // Release 0.2.0 ignores patches, so after a downgrade it would take this row for the app's latest state. The row
    // therefore always says that it is stale, and the true `staleSinceMs` goes into a patch that changes nothing.
    statements.putApp.run(app, text, arrivedMs, currentAtMs);
    const series = new PatchSeries(part, arrivedMs, text.length);
    statements.appendPatch.run(app, series.baseArrivedMs, "{}", arrivedMs, staleSinceMs);
    this.apps.set(app, series);
  }

  remove(statements: Statements, app: string): void {
    statements.remove(app);
    this.apps.delete(app);
  }
}

/** Prepares a file of the previous process for reading, and deletes the apps last current before `oldestMs`. */
export function expireApps(db: Database, oldestMs: number): void {
  // The apps that were current in the previous process have been stale since its last contact with a router.
  for (const table of ["apps", "patches"])
    db.exec(`UPDATE ${table} SET stale_since = (SELECT current_at FROM link) WHERE stale_since IS NULL`);
  // Delete the patches whose row in `apps` has been replaced or deleted. An agent of 0.2.0 leaves them behind.
  db.exec("DELETE FROM patches WHERE base IS NOT (SELECT arrived FROM apps WHERE app = patches.app)");
  // An app was last current at the time that its patches give, or that its own row gives if it has none.
  const lastCurrentSql = "coalesce((SELECT max(stale_since) FROM patches WHERE app = apps.app), stale_since, 0)";
  db.prepare(`DELETE FROM apps WHERE ${lastCurrentSql} < ?`).run(oldestMs);
}

export function readRegions(db: Database): KnownPlace[] {
  const regions = db.prepare<[], string>("SELECT regions FROM link").pluck().get();
  return JSON.parse(regions ?? "[]") as KnownPlace[];
}

export function writeContact(
  db: Database,
  contactMs: number,
  regions: readonly { readonly region: string; readonly location: KnownPlace["location"] }[],
): void {
  db.prepare("REPLACE INTO link VALUES (1, ?, ?)").run(contactMs, JSON.stringify(regions));
}
