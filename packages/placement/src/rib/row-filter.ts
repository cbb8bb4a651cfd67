/**
 * Decides which rows of the global index enter a router's in-memory map (`Fib`). A row is either a region's heartbeat,
 * or a route from the table `placements`, which says that a region runs an app.
 *
 * A row that an operator has switched off is ignored. A row that is invalid, or has crashed the process, is
 * quarantined. In both cases, the map keeps the row's previous content.
 */
import { partOf } from "@patina/base";
import type { Fib, Route } from "../fib.js";
import type { RegionState } from "../grade.js";
import type { Quarantine, RowName } from "./quarantine.js";
import { stateOf as keyAndTimestampOf } from "./row-state.js";
import { type Validated, REGION_NAME } from "./rows.js";
import { switchedOff, type Switches } from "./switches.js";
import type { CheckedRow } from "./checked-row.js";
import type { RibOptions } from "./rib-options.js";

export class RowFilter {
  readonly #options: RibOptions;
  readonly #fib: Fib;
  readonly #quarantine: Quarantine;
  /** For each region, the hash buckets (`partOf(app)`) in which a route was ignored. Only `reliableSums` reads it. */
  #ignoredParts = new Map<string, Set<number>>();

  constructor(options: RibOptions, fib: Fib) {
    this.#options = options;
    this.#fib = fib;
    this.#quarantine = options.quarantine;
  }

  /** The routes that the map should have for the app, given all of the app's rows. */
  routesToServe(app: string, rows: readonly CheckedRow<Route>[]): Route[] {
    const routes: Route[] = [];
    for (const checkedRow of rows) {
      const routeInMap = () => this.#fib.lookup(app).find(({ region }) => region === checkedRow.region);
      const route = this.stateToServe(checkedRow, routeInMap);
      if (route !== undefined) routes.push(route);
    }
    const switches = this.#options.switches();
    if (switches.tables.length + switches.origins.length === 0) return routes;
    return [...routes, ...this.#retainDeletedRoutes(app, rows, switches)];
  }

  /** While a table or region is switched off, its deletions are ignored too. Returns the routes that therefore stay. */
  #retainDeletedRoutes(app: string, rows: readonly CheckedRow<Route>[], switches: Switches): Route[] {
    const retained = this.#fib.lookup(app).filter(({ region }) => {
      // A deleted row has no writer to check, so `origin` is empty.
      const isOff = switchedOff(switches, { table: "placements", region, origin: "" }) !== undefined;
      return isOff && !rows.some((row) => row.region === region);
    });
    for (const { region } of retained) this.#noteIgnoredRow({ table: "placements", app, region });
    return retained;
  }

  /**
   * Quarantines or releases the row as necessary, and returns what the map should hold: the row's content, its last
   * valid content, or nothing. `inMap` reads what the map holds now.
   */
  stateToServe<T extends Route | RegionState>(checkedRow: CheckedRow<T>, inMap: () => T | undefined): T | undefined {
    const { validation } = checkedRow;
    const isSwitchedOff = switchedOff(this.#options.switches(), checkedRow) !== undefined;
    const hasCrashedProcess = this.#quarantine.hasSuspects && this.#quarantine.isSuspect(keyAndTimestampOf(checkedRow));
    if (isSwitchedOff) {
      const previous = this.#previousState(checkedRow, inMap);
      if (!isSameRoute(validation, previous)) this.#noteIgnoredRow(checkedRow);
      return previous;
    }
    if (hasCrashedProcess) return this.#quarantineRow(checkedRow, "the process exited while applying this row", inMap);
    if ("good" in validation) {
      this.#quarantine.release(checkedRow);
      return validation.good;
    }
    return this.#quarantineRow(checkedRow, validation.bad, inMap);
  }

  #previousState<T extends Route | RegionState>(row: CheckedRow<T>, inMap: () => T | undefined): T | undefined {
    return inMap() ?? (this.#quarantine.lastGood(row) as T | undefined);
  }

  /** Quarantines the row, and returns its last valid content. */
  #quarantineRow<T extends Route | RegionState>(
    row: CheckedRow<T>,
    reason: string,
    inMap: () => T | undefined,
  ): T | undefined {
    const lastGood = this.#previousState(row, inMap);
    const { table, app, region, origin } = row;
    const sinceMs = this.#options.wallMs();
    const entry = { table, app, region, reason, state: keyAndTimestampOf(row), origin, sinceMs, lastGood };
    const isNew = this.#quarantine.put(entry);
    if (isNew) this.#options.onQuarantined(entry);
    const isQuarantineFull = !this.#quarantine.has(row);
    if (isQuarantineFull) this.#noteIgnoredRow(row);
    return lastGood;
  }

  /** Records a row that was kept out of the map, but is not listed in the quarantine. */
  #noteIgnoredRow({ app, region }: RowName): void {
    const isHeartbeat = app === undefined; // Checksums cover only routes.
    if (isHeartbeat || !REGION_NAME.test(region)) return;
    this.#ignoredParts.set(region, (this.#ignoredParts.get(region) ?? new Set<number>()).add(partOf(app)));
  }

  /**
   * Returns `count` checksums, with which a region checks its routes in the index. With 8, the first covers the hash
   * buckets 0, 8, 16 and so on.
   *
   * The sums come from the map, so they would look correct even if a wrong row had been kept out of it. A sum that
   * covers an ignored or quarantined row is therefore null, which makes the region read those rows instead.
   */
  reliableSums(region: string, count: number): (number | null)[] {
    const sums: (number | null)[] = this.#fib.sumsOf(region, count);
    for (const part of this.#ignoredParts.get(region) ?? []) sums[part % count] = null;
    for (const { app, region: rowRegion } of this.#quarantine.list()) {
      if (rowRegion === region && app !== undefined) sums[partOf(app) % count] = null;
    }
    return sums;
  }

  /** Call it before all rows are loaded again. */
  forgetIgnoredRows(): void {
    this.#ignoredParts = new Map();
  }
}

/** Whether the row is a valid route with the same checksum as the route that is already in the map. */
function isSameRoute(
  validation: Validated<Route | RegionState>,
  retainedState: Route | RegionState | undefined,
): boolean {
  if ("bad" in validation || retainedState === undefined) return false;
  // Only routes have a `class` (serving or standby). The checksum also covers `generation`, which a restore increases.
  if (!("class" in validation.good) || !("class" in retainedState)) return false;
  return validation.good.class === retainedState.class && validation.good.generation === retainedState.generation;
}
