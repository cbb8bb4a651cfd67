/**
 * Loads the apps that a worker saved in `followed.db` before it restarted, and subscribes to them again. Each app's
 * saved state (`part`) is served as stale until a router sends the current one. Apps older than `keepMs` are dropped.
 */
import type { Database } from "@patina/sqlite";
import { systemNow } from "@patina/system";
import type { View, WorkerSource } from "@patina/view";
import { expireApps, type FollowedTables, readRegions } from "./followed-tables.js";

export function loadSavedApps(
  db: Database,
  tables: FollowedTables,
  { source, view, keepMs }: { readonly source: WorkerSource; readonly view: View; readonly keepMs: number },
): void {
  const { wallMs, monotonicMs: nowMs } = systemNow();
  // Converts a saved time to the monotonic clock. If the wall clock was set back, the result must still not lie in
  // the future.
  const toMonotonic = (ms: number): number => nowMs - Math.max(0, wallMs - ms);
  expireApps(db, wallMs - keepMs);
  source.setRegions(readRegions(db));
  for (const { app, part, arrivedMs, staleSinceMs } of tables.read(db)) {
    // A `short` part has only the columns that endpoints need.
    const hasAllColumns = part.short !== true;
    source.link.subscribe(app, hasAllColumns, {
      part,
      atMs: toMonotonic(arrivedMs),
      staleSinceMs: toMonotonic(staleSinceMs),
    });
    // The link now has the app's data. The view, the cache that serves lookups, needs an entry for the app too.
    view.adopt(app, hasAllColumns ? "rows" : "endpoints");
  }
}
