/**
 * Routers answer "which regions run the app `web`?" from an in-memory map (`Fib`), which they build from the stored
 * rows of the global index. A row is a region's heartbeat, or a route in the table `placements`: "iad runs `web`".
 *
 * This file keeps harmful rows out of the map. It ignores a row that an operator has switched off, and quarantines a
 * row that is invalid or has crashed the process. In both cases, the map keeps the row's previous content.
 *
 * The map may then differ from the stored row. That would mislead iad, which verifies its stored routes by asking for
 * checksums of the map. A checksum that may be wrong is therefore withheld, and iad reads the stored rows instead.
 */
import { type Fib, type RegionState, type Route, type Switches, whySwitchedOff } from "@patina/placement";
import type { CheckedRow } from "./checked-row.ts";
import type { Quarantine } from "./quarantine.ts";
import type { MemoryIndexOptions } from "./options.ts";
import { hasSameChecksum, RouteChecksums } from "./route-checksums.ts";
import { keyAndTimestampOf } from "./row-state.ts";

type RowContent = Route | RegionState;

export class RowFilter {
  readonly #options: MemoryIndexOptions;
  readonly #fib: Fib;
  readonly #quarantine: Quarantine;
  /** Withholds the checksums of all quarantined rows, and of the rows that are passed to `noteIgnoredRow`. */
  readonly #checksums: RouteChecksums;

  constructor(options: MemoryIndexOptions, fib: Fib) {
    this.#options = options;
    this.#fib = fib;
    this.#quarantine = options.quarantine;
    this.#checksums = new RouteChecksums(fib, options.quarantine);
  }

  /**
   * Returns what the map should hold for the row: its new content, its last valid content, or nothing. Also quarantines
   * or releases the row. `inMap` reads what the map holds now.
   */
  stateToServe<T extends RowContent>(checkedRow: CheckedRow<T>, inMap: () => T | undefined): T | undefined {
    const { validation } = checkedRow; // Either `{ good: content }` or `{ bad: reason }`.
    const isSwitchedOff = whySwitchedOff(this.#options.switches(), checkedRow) !== undefined;
    const hasCrashedProcess = this.#quarantine.hasSuspects && this.#quarantine.isSuspect(keyAndTimestampOf(checkedRow));
    if (isSwitchedOff) {
      const previous = this.#previousState(checkedRow, inMap);
      // If the ignored row equals what the map keeps, the checksum is still right, and need not be withheld.
      if (!hasSameChecksum(validation, previous)) this.#checksums.noteIgnoredRow(checkedRow);
      return previous;
    }
    if (hasCrashedProcess) return this.#quarantineRow(checkedRow, "the process exited while applying this row", inMap);
    if ("good" in validation) {
      this.#quarantine.release(checkedRow);
      return validation.good;
    }
    return this.#quarantineRow(checkedRow, validation.bad, inMap);
  }

  /** What the map has for this row, or else the last valid content that the quarantine has saved. */
  #previousState<T extends RowContent>(row: CheckedRow<T>, inMap: () => T | undefined): T | undefined {
    return inMap() ?? (this.#quarantine.lastGood(row) as T | undefined);
  }

  /** Quarantines the row, and returns its last valid content. */
  #quarantineRow<T extends RowContent>(row: CheckedRow<T>, reason: string, inMap: () => T | undefined): T | undefined {
    const lastGood = this.#previousState(row, inMap);
    const { table, app, region, origin } = row;
    const sinceMs = this.#options.wallMs();
    const entry = { table, app, region, reason, state: keyAndTimestampOf(row), origin, sinceMs, lastGood };
    const isNew = this.#quarantine.put(entry);
    if (isNew) this.#options.onQuarantined(entry);
    // A full quarantine does not list the row, so its checksum has to be withheld explicitly.
    const isQuarantineFull = !this.#quarantine.has(row);
    if (isQuarantineFull) this.#checksums.noteIgnoredRow(row);
    return lastGood;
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
    // An operator can switch off whole tables, or sources of rows (`origins`): a region, or a single writer.
    const isAnythingOff = switches.tables.length + switches.origins.length > 0;
    return isAnythingOff ? [...routes, ...this.#retainDeletedRoutes(app, rows, switches)] : routes;
  }

  /** Returns the routes that stay in the map despite a deleted row, because their table or region is switched off. */
  #retainDeletedRoutes(app: string, rows: readonly CheckedRow<Route>[], switches: Switches): Route[] {
    const retained = this.#fib.lookup(app).filter(({ region }) => {
      // A deleted row has no writer to check, so `origin` is empty.
      const isOff = whySwitchedOff(switches, { table: "placements", region, origin: "" }) !== undefined;
      return isOff && !rows.some((row) => row.region === region);
    });
    for (const { region } of retained) this.#checksums.noteIgnoredRow({ table: "placements", app, region });
    return retained;
  }

  /** Returns `count` checksums of the region's routes. A withheld checksum is null. */
  reliableSums(region: string, count: number): (number | null)[] {
    return this.#checksums.reliableSums(region, count);
  }

  /** Call this before reloading all rows. */
  forgetIgnoredRows(): void {
    this.#checksums.forgetIgnoredRows();
  }
}
