/**
 * Copies a router's two index tables from its local database into memory.
 *
 * - A row of `placements` (a "route") says that one region runs an app. It goes into the map `fib`.
 * - A row of `regions` is a region's heartbeat. It goes into the map `regions`.
 *
 * `reloadInSteps` copies all rows, and `onChanged` copies the rows of one commit. Invalid rows are quarantined instead.
 * A journal records which rows are being applied, so that after a crash, the row that caused it can be quarantined too.
 */
import { type ChangedRow, must } from "@patina/base";
import { Fib, type RegionState, type Route } from "@patina/placement";
import { checkedByApp, type CheckedRow, checkPlacement, checkRegion } from "./checked-row.ts";
import { DeletedAppSearch } from "./deleted-apps.ts";
import { idOf, type Quarantine, type RowName } from "./quarantine.ts";
import type { MemoryIndexOptions } from "./options.ts";
import { RowFilter } from "./row-filter.ts";
import { appsOfEntry, batchJournalEntryOf, keyAndTimestampOf as journalEntryOf } from "./row-state.ts";

/** The most apps that one step of a load reads, and so holds in memory in addition to the map. */
const LOAD_APPS = 500;

/** An app's rows, each with the result of its validation. */
type CheckedApp = readonly [app: string, rows: readonly CheckedRow<Route>[]];

export class MemoryIndex {
  readonly fib = new Fib();
  readonly regions = new Map<string, RegionState>();
  readonly quarantine: Quarantine;
  readonly #options: MemoryIndexOptions;
  readonly #appListeners = new Set<(app: string) => void>();
  readonly #regionListeners = new Set<(region: string) => void>();
  /**
   * Decides what enters the maps. If a row is invalid, or an operator has switched off the row's table or writer, the
   * map keeps the row's previous content.
   */
  readonly #filter: RowFilter;

  constructor(options: MemoryIndexOptions) {
    this.#options = options;
    this.quarantine = options.quarantine;
    this.#filter = new RowFilter(options, this.fib);
  }

  /** Calls `onApp` synchronously whenever an app's routes change. If `onApp` throws, the process exits. */
  follow(onApp: (app: string) => void): () => void {
    this.#appListeners.add(onApp);
    return () => this.#appListeners.delete(onApp);
  }

  /** Calls `listener` after a region's heartbeat row has been applied. */
  followRegions(listener: (region: string) => void): void {
    this.#regionListeners.add(listener);
  }

  /**
   * Returns the checksums with which a region audits its routes, one for each of `count` hash buckets of app names. A
   * bucket with a switched-off or quarantined row gets null, which makes the region read and repair that bucket's rows.
   */
  bucketChecksumsOf(region: string, count: number): (number | null)[] {
    return this.#filter.reliableSums(region, count);
  }

  /** Loads all rows without pausing. Call this at startup, after adding the listeners. */
  reload(): void {
    for (const _ of this.reloadInSteps());
  }

  /**
   * Loads all rows in steps, so that the process can keep serving. A running router reloads when an operator switches a
   * table or writer back on, to pick up the changes that the router has ignored.
   */
  *reloadInSteps(): Generator<void, void, undefined> {
    const { rows } = this.#options;
    // The load crosses each row that it reads off this list. A row that is still listed at the end has been deleted
    // from the database, and is released from the quarantine.
    const unseenQuarantined = new Map(this.quarantine.list().map((row) => [idOf(row), row]));
    for (const checkedRow of rows.regions().map(checkRegion)) {
      if (unseenQuarantined.size > 0) unseenQuarantined.delete(idOf(checkedRow));
      this.#writeHeartbeat(checkedRow);
    }
    this.#filter.forgetIgnoredRows(); // The load notes again which rows are still switched off.
    yield* this.#loadingApps(unseenQuarantined);
    for (const row of this.quarantine.list()) {
      // A row that was quarantined anew during the load is a different object, and so stays quarantined.
      const wasDeleted = unseenQuarantined.get(idOf(row)) === row;
      if (wasDeleted) this.quarantine.release(row);
    }
  }

  /** Applies all apps in the order of their names, page by page, and crosses their rows off `unseenQuarantined`. */
  *#loadingApps(unseenQuarantined: Map<string, RowName>): Generator<void, void, undefined> {
    const { rows } = this.#options;
    // The apps that were being applied when the process last crashed go first, and are skipped in the pages below.
    const appliedSuspects = this.#applyCrashSuspects();
    // Only a map that already has apps can contain deleted ones.
    const mayHaveDeletedApps = this.fib.size > 0;
    const deletedApps = new DeletedAppSearch(this.fib, LOAD_APPS);
    let page = rows.placementsPage(undefined, LOAD_APPS);
    for (;;) {
      const isLastPage = page.next === undefined;
      const rowsByApp = checkedByApp(page.rows);
      if (unseenQuarantined.size > 0)
        for (const appRows of rowsByApp.values()) for (const row of appRows) unseenQuarantined.delete(idOf(row));
      this.#applyBatch([...rowsByApp].filter(([app]) => !appliedSuspects.has(app)));
      // Find deleted apps: if the map has `a`, `b` and `c`, but the page has only `a` and `c`, the callback gets `b`.
      if (mayHaveDeletedApps)
        yield* deletedApps.findMissingInSteps(rowsByApp, isLastPage, (apps) => this.#rereadMissing(apps));
      if (isLastPage) break;
      yield;
      page = rows.placementsPage(page.next, LOAD_APPS);
    }
  }

  /**
   * Rereads and applies the apps that are in the map, but were missing from their page. Such an app was probably
   * deleted. Simply removing the app would be wrong if it has been recreated since, or if SQLite sorts its name into
   * another page.
   */
  #rereadMissing(apps: readonly string[]): void {
    this.#applyBatch(apps.map((app) => [app, this.#options.rows.placements(app).map(checkPlacement)]));
  }

  /**
   * Applies the apps that were in the journal when the process last crashed, and returns their names. Each app is
   * applied alone, so that after another crash, the journal names only the app that caused it.
   */
  #applyCrashSuspects(): ReadonlySet<string> {
    const { rows, journal } = this.#options;
    const apps = new Set(journal.interrupted.flatMap(appsOfEntry));
    for (const app of apps) this.#applyOneApp([app, rows.placements(app).map(checkPlacement)]);
    return apps;
  }

  /** Applies committed rows. */
  onChanged(rows: readonly ChangedRow[]): void {
    const changedRegionsByApp = new Map<string, string[]>();
    for (const { table, key } of rows) {
      // The key of a placement is its app and region. The key of a heartbeat row is only its region.
      const [name, region] = key.map(String);
      if (table === "placements") {
        const app = must(name, "an app");
        const earlierRegions = changedRegionsByApp.get(app) ?? [];
        changedRegionsByApp.set(app, [...earlierRegions, must(region, "a region")]);
      } else if (table === "regions") this.#onHeartbeatChanged(must(name, "a region"));
    }
    for (const [app, changed] of changedRegionsByApp) this.#onAppChanged(app, new Set(changed));
  }

  #onAppChanged(app: string, changed: ReadonlySet<string>): void {
    const rows = this.#options.rows.placements(app).map(checkPlacement);
    const regionsWithRow = new Set(rows.map(({ region }) => region));
    // A changed row that no longer exists was deleted, so it leaves the quarantine if it was there.
    for (const region of changed) {
      if (!regionsWithRow.has(region)) this.quarantine.release({ table: "placements", app, region });
    }
    this.#applyOneApp([app, rows], changed);
  }

  /** Applies one app, and journals the rows of the `changed` regions, or all its rows if `changed` is omitted. */
  #applyOneApp([app, rows]: CheckedApp, changed?: ReadonlySet<string>): void {
    const changedRows = rows.filter(({ region }) => changed === undefined || changed.has(region));
    const journalEntries = changedRows.map(journalEntryOf);
    this.#writeRoutes([[app, rows]], journalEntries);
  }

  /** Applies many apps, and journals only their names, which saves a fifth of a load's time. */
  #applyBatch(apps: readonly CheckedApp[]): void {
    if (apps.length > 0) this.#writeRoutes(apps, [batchJournalEntryOf(apps.map(([app]) => app))]);
  }

  #writeRoutes(apps: readonly CheckedApp[], journalEntries: readonly string[]): void {
    const routesOfApps = apps.map(([app, rows]) => this.#filter.routesToServe(app, rows));
    this.#options.journal.during(journalEntries, () => {
      apps.forEach(([app], at) => {
        this.fib.set(app, routesOfApps[at] ?? []);
        for (const onApp of this.#appListeners) onApp(app);
      });
    });
  }

  #onHeartbeatChanged(region: string): void {
    const [row] = this.#options.rows.regions(region);
    if (row !== undefined) return this.#writeHeartbeat(checkRegion(row));
    this.quarantine.release({ table: "regions", app: undefined, region });
    this.regions.delete(region);
  }

  #writeHeartbeat(checkedRow: CheckedRow<RegionState>): void {
    const { region } = checkedRow;
    const state = this.#filter.stateToServe(checkedRow, () => this.regions.get(region));
    this.#options.journal.during([journalEntryOf(checkedRow)], () => {
      if (state !== undefined) this.regions.set(region, state);
      for (const listener of this.#regionListeners) listener(region);
    });
  }
}
