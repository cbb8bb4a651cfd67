/**
 * Keeps the latest stamp of an app whose rows no longer show it: a tombstone was forgotten, or a row went to another app. The
 * app's high-water mark must not fall, or the index would seem newer than its region.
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
