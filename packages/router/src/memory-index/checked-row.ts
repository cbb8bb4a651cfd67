/**
 * A router loads the global index into memory: `placements` rows such as "iad runs web", and `regions` rows with each
 * region's heartbeat. One damaged row must not break the router, so invalid rows are set aside in a quarantine.
 *
 * This file validates a row, and pairs the result with what the quarantine needs: the row's key, its timestamp (`epoch`
 * and `hlc`) and its writer (`origin`). A damaged row can have any SQL value in any column, hence the `String` calls.
 */
import { must } from "@patina/base";
import type { RegionState, Route } from "@patina/placement";
import type { RowName } from "./quarantine.ts";
import type { StoredPlacement, StoredRegion } from "./options.ts";
import type { RowClock } from "./row-state.ts";
import { type Validated, validatePlacement, validateRegion } from "./rows.ts";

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
