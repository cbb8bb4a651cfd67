/**
 * A region publishes each app to the global index with the latest timestamp of the app's rows and deletions. That time
 * must never decrease, or the index would seem newer than the region's own data. It would decrease if the app's newest
 * row moved to another app, or if its newest tombstone were purged. In both cases, the time is saved here.
 */
import type { Hlc } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { SharedStatement } from "../sqlite/shared-statement.ts";

const RAISE = new SharedStatement(
  "INSERT INTO _patina_app_high VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET hlc = max(hlc, excluded.hlc)",
);

export function raiseAppTimestamp(db: Database, table: string, app: string, hlc: Hlc): void {
  RAISE.on(db).run(table, app, hlc);
}
