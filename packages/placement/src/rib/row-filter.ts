/**
 * Decides which rows of the global index enter a router's in-memory map (`Fib`). `Rib` asks before it applies a row,
 * which is either a route (a region runs an app) from the table `placements`, or a region's heartbeat.
 *
 * - A valid row is used.
 * - A row whose table, region or writer (origin) an operator has switched off is ignored. The map stays as it is.
 * - An invalid row, or a "suspect" that has crashed the process, is quarantined. The map keeps its last valid state.
 *
 * Regions audit the index by the map's checksums, one for each "part" (a hash bucket of app names). In the last two
 * cases the map differs from the table, so its checksum could hide a wrong row. That part therefore gets no checksum,
 * which makes the region read the part's rows instead.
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
  /**
   * For each region, the checksum parts that contain a row which is neither applied nor listed in the quarantine. A
   * reload recomputes them.
   */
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
      const route = this.stateToServe(checkedRow, () =>
        this.#fib.lookup(app).find(({ region }) => region === checkedRow.region),
      );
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
    for (const { region } of retained) this.#withholdChecksum({ table: "placements", app, region });
    return retained;
  }

  /**
   * Quarantines or releases the row as necessary, and returns what the map should hold: the row's content, its last
   * valid content, or nothing. `inMap` reads what the map holds now.
   */
  stateToServe<T extends Route | RegionState>(checkedRow: CheckedRow<T>, inMap: () => T | undefined): T | undefined {
    const { validation } = checkedRow;
    const isOff = switchedOff(this.#options.switches(), checkedRow) !== undefined;
    const isSuspect = this.#quarantine.hasSuspects && this.#quarantine.isSuspect(keyAndTimestampOf(checkedRow));
    if (!isOff && !isSuspect && "good" in validation) {
      this.#quarantine.release(checkedRow);
      return validation.good;
    }
    // The row cannot be used, so the map keeps what it has. A row that is only switched off is not quarantined.
    const retainedState = inMap() ?? (this.#quarantine.lastGood(checkedRow) as T | undefined);
    if (isOff) {
      if (!hasSameChecksum(validation, retainedState)) this.#withholdChecksum(checkedRow);
      return retainedState;
    }
    const reason = !isSuspect && "bad" in validation ? validation.bad : "the process exited while applying this row";
    this.#putInQuarantine(checkedRow, reason, retainedState);
    return retainedState;
  }

  #putInQuarantine<T extends Route | RegionState>(row: CheckedRow<T>, reason: string, lastGood: T | undefined): void {
    const { table, app, region, origin } = row;
    const sinceMs = this.#options.wallMs();
    const entry = { table, app, region, reason, state: keyAndTimestampOf(row), origin, sinceMs, lastGood };
    const isNew = this.#quarantine.put(entry);
    if (isNew) this.#options.onQuarantined(entry);
    // `reliableSums` withholds the checksums of listed rows by itself, but a full quarantine does not list the row.
    if (!this.#quarantine.has(row)) this.#withholdChecksum(row);
  }

  /**
   * Records that the map may differ from the table for this route, so that its part gets no checksum.
   */
  #withholdChecksum({ app, region }: RowName): void {
    if (app === undefined || !REGION_NAME.test(region)) return;
    this.#ignoredParts.set(region, (this.#ignoredParts.get(region) ?? new Set<number>()).add(partOf(app)));
  }

  /**
   * The map's checksums for the region, with its parts folded into `count` sums. A sum is null if it covers an ignored
   * or quarantined row.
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
function hasSameChecksum(
  validation: Validated<Route | RegionState>,
  retainedState: Route | RegionState | undefined,
): boolean {
  if ("bad" in validation || retainedState === undefined) return false;
  // Only routes have a `class` (serving or standby). The checksum also covers `generation`, which a restore increases.
  if (!("class" in validation.good) || !("class" in retainedState)) return false;
  return validation.good.class === retainedState.class && validation.good.generation === retainedState.generation;
}
