/**
 * Preserves an app's latest timestamp (its high-water mark) when no row carries that timestamp any more. This happens
 * when a tombstone is purged, or when a row moves to another app. The app's entry in the global index is ordered by
 * this timestamp, so it must never decrease, or the index would seem newer than the region's own data.
 */
import type { Hlc } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { SharedStatement } from "../sqlite/shared-statement.js";

const RAISE = new SharedStatement(
  "INSERT INTO _patina_app_high VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET hlc = max(hlc, excluded.hlc)",
);

export function raiseAppHigh(db: Database, table: string, app: string, hlc: Hlc): void {
  RAISE.on(db).run(table, app, hlc);
}
