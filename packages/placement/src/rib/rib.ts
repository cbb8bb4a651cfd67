/**
 * Keeps a router's in-memory map of apps (`Fib`) in step with the global index tables, and tracks the regions'
 * heartbeats. The name comes from IP routing, where the routing information base (RIB) feeds the forwarding table. Each
 * row is validated, and noted in a journal while it is applied, so that a row that crashes the process can be
 * quarantined at the next start. Only local tables are read, so the map loads without any network.
 *
 *   row ──switched off?──► checked ──valid──► journal ──► map, and its listeners
 *                │            └──invalid──► quarantine: the map keeps the row's last valid state, and its region is told
 *                └──► the map keeps its present state
 */
import { type ChangedRow, must, partOf, type SqlValue } from "@patina/base";
import { Fib, type Route } from "../fib.js";
import type { RegionState } from "../grade.js";
import { idOf, type Quarantine, type QuarantinedRow, type RowName } from "./quarantine.js";
import { appsOfEntry, batchOf, type RowClock, stateOf } from "./row-state.js";
import {
  type Validated,
  validatePlacement,
  validateRegion,
  type PlacementRow,
  REGION_NAME,
  type RegionRow,
} from "./rows.js";
import { switchedOff, type Switches } from "./switches.js";

/** An unchecked row, with the origin that wrote it. A placement's timestamp comes from its region. */
export type StoredPlacement = PlacementRow & { readonly origin: SqlValue };
export type StoredRegion = RegionRow & {
  readonly epoch: SqlValue;
  readonly hlc: SqlValue;
  readonly origin: SqlValue;
};

/** Where a page ended; only the reader that made it can use it. The name in a damaged row may not even be text. */
export interface PageEnd {
  readonly name: SqlValue;
  readonly isText: boolean;
}

export interface PlacementsPage {
  readonly rows: readonly StoredPlacement[];
  /** Undefined after the last page. */
  readonly next: PageEnd | undefined;
}

/** The global tier's tables at this agent. */
export interface RibRows {
  /** The rows of one app, ordered by region. */
  placements(app: string): readonly StoredPlacement[];
  /**
   * The next `appsMax` apps with all their rows, ordered by app and region. `after` is the previous page's `next`, or
   * undefined for the first page.
   */
  placementsPage(after: PageEnd | undefined, appsMax: number): PlacementsPage;
  /** Ordered by region; only one if `region` is given. */
  regions(region?: string): readonly StoredRegion[];
}

/** Records which rows are being applied. After a crash, `interrupted` has the entries that were in progress. */
export interface ApplyJournal {
  readonly interrupted: readonly string[];
  during(states: readonly string[], take: () => void): void;
}

/** The most apps that one step of a load reads, and so holds in memory in addition to the map. */
const LOAD_APPS = 500;

export interface RibOptions {
  readonly rows: RibRows;
  readonly journal: ApplyJournal;
  readonly quarantine: Quarantine;
  readonly switches: () => Switches;
  readonly wallMs: () => number;
  /** A row was quarantined. */
  readonly onQuarantined: (row: QuarantinedRow) => void;
}

/** A row's identity, with the result of its validation. */
interface CheckedRow<T> extends RowName, RowClock {
  readonly origin: string;
  readonly judged: Validated<T>;
}

type CheckedApp = readonly [app: string, rows: readonly CheckedRow<Route>[]];

export class Rib {
  readonly fib = new Fib();
  readonly regions = new Map<string, RegionState>();
  readonly quarantine: Quarantine;
  readonly #options: RibOptions;
  readonly #followers = new Set<(app: string) => void>();
  readonly #regionFollowers = new Set<(region: string) => void>();
  /**
   * For each region, the checksum parts that contain a row which is neither applied nor listed in the quarantine. A
   * reload recomputes them.
   */
  #ignored = new Map<string, Set<number>>();

  constructor(options: RibOptions) {
    this.#options = options;
    this.quarantine = options.quarantine;
  }

  /** Calls `onApp` for every app whose routes change, during the change. If it throws, the process exits. */
  follow(onApp: (app: string) => void): () => void {
    this.#followers.add(onApp);
    return () => this.#followers.delete(onApp);
  }

  /** Calls `listener` after a region's heartbeat row has been applied. */
  followRegions(listener: (region: string) => void): void {
    this.#regionFollowers.add(listener);
  }

  /**
   * Checksums of the region's routes in the map, divided into `count` parts. A part in which the table may differ from
   * the map is null, so that the region's publisher reads and repairs that part.
   */
  sumsOf(region: string, count: number): (number | null)[] {
    const sums: (number | null)[] = this.fib.sumsOf(region, count);
    for (const part of this.#ignored.get(region) ?? []) sums[part % count] = null;
    for (const { app, region: rowRegion } of this.quarantine.list()) {
      if (rowRegion === region && app !== undefined) sums[partOf(app) % count] = null;
    }
    return sums;
  }

  /** Loads all rows at the start, after the listeners were added. */
  reload(): void {
    for (const _ of this.reloading());
  }

  /** Loads all rows in steps, so that the process can keep serving. This is needed after a switch is turned back on. */
  *reloading(): Generator<void, void, undefined> {
    const { rows } = this.#options;
    // A quarantined row that the load does not find was deleted while this process was down, and is released at the
    // end.
    const unseen = new Map(this.quarantine.list().map((row) => [idOf(row), row]));
    const see = (name: RowName): void => {
      if (unseen.size > 0) unseen.delete(idOf(name));
    };
    for (const validated of rows.regions().map(regionOf)) {
      see(validated);
      this.#applyRegion(validated);
    }
    this.#ignored = new Map();
    const interruptedApps = this.#applyInterrupted();
    // Only a map that already has apps can contain deleted ones.
    const mayHaveGone = this.fib.size > 0;
    let lastCheckedApp = "";
    for (let page = rows.placementsPage(undefined, LOAD_APPS); ; page = rows.placementsPage(page.next, LOAD_APPS)) {
      const validated = checkedByApp(page.rows);
      if (unseen.size > 0) for (const appRows of validated.values()) appRows.forEach(see);
      this.#applyApps([...validated].filter(([app]) => !interruptedApps.has(app)));
      if (mayHaveGone) lastCheckedApp = yield* this.#reloadingGone(lastCheckedApp, validated, page.next === undefined);
      if (page.next === undefined) break;
      yield;
    }
    for (const row of this.quarantine.list()) if (unseen.get(idOf(row)) === row) this.quarantine.release(row);
  }

  /**
   * Removes deleted apps from the map. It walks the map's apps after `checked`, up to the page's last app, or to the
   * end for the last page. An app that the page lacks is read again rather than just removed, because it may have
   * returned between two steps, or SQLite may sort it into another page. Returns the last app checked.
   */
  *#reloadingGone(
    checked: string,
    page: ReadonlyMap<string, unknown>,
    isLast: boolean,
  ): Generator<void, string, undefined> {
    const last = isLast ? undefined : [...page.keys()].at(-1);
    for (let after = checked; ; yield) {
      const apps = this.fib.appsAfter(after, LOAD_APPS + 1).filter((app) => last === undefined || app <= last);
      const gone = apps.filter((app) => !page.has(app));
      this.#applyApps(gone.map((app) => [app, this.#options.rows.placements(app).map(placementOf)]));
      after = apps.at(-1) ?? after;
      if (apps.length <= LOAD_APPS) return after;
    }
  }

  /**
   * Rows that were being applied when the process crashed are loaded first, one app at a time. If one of them crashes
   * the process again, the next start knows which it was.
   */
  #applyInterrupted(): ReadonlySet<string> {
    const { rows, journal } = this.#options;
    const apps = new Set(journal.interrupted.flatMap(appsOfEntry));
    for (const app of apps) this.#applyApp([app, rows.placements(app).map(placementOf)]);
    return apps;
  }

  /** Applies committed rows. */
  onChanged(rows: readonly ChangedRow[]): void {
    const changedRegionsByApp = new Map<string, string[]>();
    for (const { table, key } of rows) {
      // The key of a placement is its app and region. The key of a heartbeat row is only its region.
      const [name, region] = key.map(String);
      if (table === "placements")
        changedRegionsByApp.set(must(name, "an app"), [
          ...(changedRegionsByApp.get(must(name, "an app")) ?? []),
          must(region, "a region"),
        ]);
      else if (table === "regions") this.#reloadRegion(must(name, "a region"));
    }
    for (const [app, changed] of changedRegionsByApp) this.#reloadApp(app, new Set(changed));
  }

  #reloadApp(app: string, changed: ReadonlySet<string>): void {
    const validated = this.#options.rows.placements(app).map(placementOf);
    const regionsWithRow = new Set(validated.map(({ region }) => region));
    for (const region of changed) {
      if (!regionsWithRow.has(region)) this.quarantine.release({ table: "placements", app, region });
    }
    this.#applyApp([app, validated], changed);
  }

  /**
   * Applies one app, and journals each changed row. `changed` lists the regions whose rows changed, and defaults to
   * all.
   */
  #applyApp([app, rows]: CheckedApp, changed?: ReadonlySet<string>): void {
    this.#apply([[app, rows]], rows.filter(({ region }) => changed?.has(region) !== false).map(stateOf));
  }

  /** Applies many apps, and journals only their names, which saves a fifth of a load's time. */
  #applyApps(apps: readonly CheckedApp[]): void {
    if (apps.length > 0) this.#apply(apps, [batchOf(apps.map(([app]) => app))]);
  }

  #apply(apps: readonly CheckedApp[], journaled: readonly string[]): void {
    const routesOfApps = apps.map(([app, rows]) => this.#routesOf(app, rows));
    this.#options.journal.during(journaled, () => {
      apps.forEach(([app], at) => {
        this.fib.set(app, routesOfApps[at] ?? []);
        for (const onApp of this.#followers) onApp(app);
      });
    });
  }

  #routesOf(app: string, rows: readonly CheckedRow<Route>[]): Route[] {
    const routes: Route[] = [];
    for (const validated of rows) {
      const route = this.#admit(validated, () =>
        this.fib.lookup(app).find(({ region }) => region === validated.region),
      );
      if (route !== undefined) routes.push(route);
    }
    const switches = this.#options.switches();
    if (switches.tables.length + switches.origins.length === 0) return routes;
    // Deletions are ignored too while the table or the region is switched off.
    const kept = this.fib.lookup(app).filter(({ region }) => {
      const isOff = switchedOff(switches, { table: "placements", region, origin: "" }) !== undefined;
      return isOff && !rows.some((row) => row.region === region);
    });
    for (const { region } of kept) this.#noteIgnored({ table: "placements", app, region });
    return [...routes, ...kept];
  }

  #reloadRegion(region: string): void {
    const [row] = this.#options.rows.regions(region);
    if (row !== undefined) return this.#applyRegion(regionOf(row));
    this.quarantine.release({ table: "regions", app: undefined, region });
    this.regions.delete(region);
  }

  #applyRegion(validated: CheckedRow<RegionState>): void {
    const { region } = validated;
    const state = this.#admit(validated, () => this.regions.get(region));
    this.#options.journal.during([stateOf(validated)], () => {
      if (state !== undefined) this.regions.set(region, state);
      for (const listener of this.#regionFollowers) listener(region);
    });
  }

  /** What the map gets for this row: the row, its last valid state, or nothing. */
  #admit<T extends Route | RegionState>(validated: CheckedRow<T>, inMap: () => T | undefined): T | undefined {
    const { table, app, region, origin, judged } = validated;
    const isOff = switchedOff(this.#options.switches(), validated) !== undefined;
    const isSuspect = this.quarantine.hasSuspects && this.quarantine.isSuspect(stateOf(validated));
    if (!isOff && !isSuspect && "good" in judged) {
      this.quarantine.release(validated);
      return judged.good;
    }
    // The row cannot be used, so the map keeps what it has. A row that is only switched off is not quarantined.
    const retainedState = inMap() ?? (this.quarantine.lastGood(validated) as T | undefined);
    if (isOff) {
      if (!isInPlace(judged, retainedState)) this.#noteIgnored(validated);
      return retainedState;
    }
    const reason = !isSuspect && "bad" in judged ? judged.bad : "the process exited while applying this row";
    const sinceMs = this.#options.wallMs();
    const row = { table, app, region, reason, state: stateOf(validated), origin, sinceMs, lastGood: retainedState };
    if (this.quarantine.put(row)) this.#options.onQuarantined(row);
    // A full quarantine does not list the row.
    if (!this.quarantine.has(validated)) this.#noteIgnored(validated);
    return retainedState;
  }

  /**
   * Records that the map may differ from the table for this placement, so that `sumsOf` gives no checksum for its part.
   */
  #noteIgnored({ app, region }: RowName): void {
    if (app === undefined || !REGION_NAME.test(region)) return;
    this.#ignored.set(region, (this.#ignored.get(region) ?? new Set<number>()).add(partOf(app)));
  }
}

/** Whether the row is a valid placement with the same checksum as the route that is already in the map. */
function isInPlace(judged: Validated<Route | RegionState>, retainedState: Route | RegionState | undefined): boolean {
  // Only a route has a `class`, which distinguishes it from a region's state.
  if ("bad" in judged || !("class" in judged.good) || retainedState === undefined || !("class" in retainedState))
    return false;
  return judged.good.class === retainedState.class && judged.good.generation === retainedState.generation;
}

function placementOf(row: StoredPlacement): CheckedRow<Route> {
  const { epoch, hlc } = row;
  const app = String(row.app);
  const region = String(row.region);
  const origin = String(row.origin);
  return { table: "placements", app, region, epoch, hlc, origin, judged: validatePlacement(row) };
}

function regionOf(row: StoredRegion): CheckedRow<RegionState> {
  const { epoch, hlc } = row;
  const region = String(row.region);
  const origin = String(row.origin);
  return { table: "regions", app: undefined, region, epoch, hlc, origin, judged: validateRegion(row) };
}

function checkedByApp(rows: readonly StoredPlacement[]): Map<string, CheckedRow<Route>[]> {
  const byApp = new Map<string, CheckedRow<Route>[]>();
  for (const validated of rows.map(placementOf)) {
    const app = must(validated.app, "an app");
    const known = byApp.get(app);
    if (known === undefined) byApp.set(app, [validated]);
    else known.push(validated);
  }
  return byApp;
}
