/**
 * Validates a stored row of the global index, and pairs the result with the row's key, timestamp and writer (`origin`).
 * A router needs those even for an invalid row, in order to quarantine it. A damaged row can have any SQL value in any
 * column, so the names are converted to strings.
 */
import { must } from "@patina/base";
import type { Route } from "../fib.js";
import type { RegionState } from "../grade.js";
import type { RowName } from "./quarantine.js";
import type { RowClock } from "./row-state.js";
import { type Validated, validatePlacement, validateRegion } from "./rows.js";
import type { StoredPlacement, StoredRegion } from "./rib-options.js";

/** A row's identity, with the result of its validation. */
export interface CheckedRow<T> extends RowName, RowClock {
  readonly origin: string;
  readonly validation: Validated<T>;
}

export function checkPlacement(row: StoredPlacement): CheckedRow<Route> {
  const { epoch, hlc } = row;
  const app = String(row.app);
  const region = String(row.region);
  const origin = String(row.origin);
  return { table: "placements", app, region, epoch, hlc, origin, validation: validatePlacement(row) };
}

export function checkRegion(row: StoredRegion): CheckedRow<RegionState> {
  const { epoch, hlc } = row;
  const region = String(row.region);
  const origin = String(row.origin);
  return { table: "regions", app: undefined, region, epoch, hlc, origin, validation: validateRegion(row) };
}

export function checkedByApp(rows: readonly StoredPlacement[]): Map<string, CheckedRow<Route>[]> {
  const byApp = new Map<string, CheckedRow<Route>[]>();
  for (const checkedRow of rows.map(checkPlacement)) {
    const app = must(checkedRow.app, "an app");
    const known = byApp.get(app);
    if (known === undefined) byApp.set(app, [checkedRow]);
    else known.push(checkedRow);
  }
  return byApp;
}
