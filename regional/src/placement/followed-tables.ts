/** Reads and writes the rows of `followed.db`, in which a worker keeps its subscribed apps across a restart. */
import type { Database } from "@patina/sqlite";
import { applyPatch, type FleetPart, type KnownPlace, type PartPatch, patchOf } from "@patina/view";

/**
 * The file's tables. All times are Unix milliseconds.
 *
 * `apps` has one row for each app:
 * - `part` is the app's state as JSON, and `arrived` is when that state arrived.
 * - `stale_since` is when the routers stopped updating the app, or null while updates continue.
 *
 * `patches` has the later changes of large apps, so that their rows in `apps` need not be rewritten:
 * - The last patch's `arrived` and `stale_since` override the values in the app's row.
 * - `base` is a copy of the row's `arrived`. If the two differ, the row has been replaced, and the patch is obsolete.
 *
 * `link` has one row, with the time of the last contact with a router (`current_at`) and the known regions.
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
  /** The apps in the file. The value says how to write the app's next change: in full, or as a series' next patch. */
  readonly apps = new Map<string, PatchSeries | "in-full">();

  /** Reads all apps at startup, with their patches applied. Call `expireApps` first, so that no time is null. */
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
      // The caller has now loaded the app. The first change after a start is written in full, even for a large app.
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

  /** Replaces the app's row and patches. `currentAtMs` is when the app was last known to be up to date. */
  writeInFull(statements: Statements, { app, part, arrivedMs, staleSinceMs }: SavedApp, currentAtMs: number): void {
    const text = JSON.stringify(part);
    if (this.apps.has(app)) statements.remove(app);
    const isSmallApp = text.length < PATCHED_CHARS_MIN;
    if (isSmallApp) {
      statements.putApp.run(app, text, arrivedMs, staleSinceMs);
      this.apps.set(app, "in-full");
      return;
    }
    // A large app's later changes go into patches, so its row becomes outdated. After a downgrade, release 0.2.0 would
    // ignore the patches, and take the row for current. The row therefore gets `currentAtMs` as its `stale_since`.
    statements.putApp.run(app, text, arrivedMs, currentAtMs);
    const series = new PatchSeries(part, arrivedMs, text.length);
    // Later releases take `stale_since` from the last patch, so an empty patch gives them the true value.
    statements.appendPatch.run(app, series.baseArrivedMs, "{}", arrivedMs, staleSinceMs);
    this.apps.set(app, series);
  }

  remove(statements: Statements, app: string): void {
    statements.remove(app);
    this.apps.delete(app);
  }
}

/** Marks every app as stale at startup, and deletes those that have been stale since before `oldestMs`. */
export function expireApps(db: Database, oldestMs: number): void {
  // The apps that were current in the previous process have been stale since its last contact with a router.
  for (const table of ["apps", "patches"])
    db.exec(`UPDATE ${table} SET stale_since = (SELECT current_at FROM link) WHERE stale_since IS NULL`);
  // Delete the obsolete patches. Stored by 0.2.0, which changes `apps` without deleting a row's patches.
  db.exec("DELETE FROM patches WHERE base IS NOT (SELECT arrived FROM apps WHERE app = patches.app)");
  // Take each app's `stale_since` from its patches, or from its row if it has none.
  const staleSinceSql = "coalesce((SELECT max(stale_since) FROM patches WHERE app = apps.app), stale_since, 0)";
  db.prepare(`DELETE FROM apps WHERE ${staleSinceSql} < ?`).run(oldestMs);
}

export function readRegions(db: Database): KnownPlace[] {
  const regions = db.prepare<[], string>("SELECT regions FROM link").pluck().get();
  return JSON.parse(regions ?? "[]") as KnownPlace[];
}

export function saveContactTimeAndRegions(
  db: Database,
  contactMs: number,
  regions: readonly { readonly region: string; readonly location: KnownPlace["location"] }[],
): void {
  db.prepare("REPLACE INTO link VALUES (1, ?, ?)").run(contactMs, JSON.stringify(regions));
}

/** Each patch counts as at least this long, which limits how many must be applied at startup. */
const PATCH_CHARS_MIN = 2048;

/**
 * Rewriting a large app after each change would be slow, so the app is written in full once, followed by a series of
 * patches. The series ends when the patches together are as long as the app. For example, an app of 100 KiB is
 * rewritten after 50 small patches.
 */
class PatchSeries {
  /** When the state that was written in full had arrived. The patches refer to that state by this time. */
  readonly baseArrivedMs: number;
  #lastState: FleetPart;
  #charsLeft: number;

  constructor(baseState: FleetPart, baseArrivedMs: number, baseChars: number) {
    this.baseArrivedMs = baseArrivedMs;
    this.#lastState = baseState;
    this.#charsLeft = baseChars;
  }

  /** Returns the changes since the last state as JSON, or undefined if the app has to be written in full again. */
  nextPatch(state: FleetPart): string | undefined {
    const patch = JSON.stringify(patchOf(this.#lastState, state) ?? {});
    this.#lastState = state;
    this.#charsLeft -= Math.max(PATCH_CHARS_MIN, patch.length);
    return this.#charsLeft < 0 ? undefined : patch;
  }
}
