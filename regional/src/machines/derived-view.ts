/**
 * Generates a substitute for the SQL view `app_placement`, for user schemas that do not define one. The view tells the
 * publisher which apps the region has. It gives each app a class: `serving` if the app has a started machine, and
 * otherwise `standby`.
 */
import { quoteName, type ReplicatedDatabase } from "@patina/database";

/**
 * Returns a query that works like the default schema's view, over all machine tables. Undefined if the schema has no
 * machine table.
 */
export function derivedView(database: Pick<ReplicatedDatabase, "apps" | "columns">): string | undefined {
  const tables = database.apps.machineTables();
  if (tables.length === 0) return undefined;
  const has = (table: string, column: string): boolean =>
    database.columns(table).some((name) => name.toLowerCase() === column);
  const withState = tables.filter((table) => has(table, "state"));
  const rows = tables.map((table) => {
    const app = quoteName(database.apps.appColumn(table) ?? "app");
    // Rows without a `state` column normally count as started. But if other tables have states and this one has no
    // addresses either, it holds things such as volumes, which must not attract traffic.
    const assumed = withState.length === 0 || has(table, "address") ? "'started'" : "'stopped'";
    const state = withState.includes(table) ? "state" : assumed;
    return `SELECT ${app} AS app, ${state} IS 'started' AS serves FROM ${quoteName(table)}
      WHERE ${app} IS NOT NULL AND ${state} IS NOT 'destroyed'`;
  });
  return `SELECT app, iif(max(serves), 'serving', 'standby') AS class FROM (${rows.join(" UNION ALL ")}) GROUP BY app`;
}
