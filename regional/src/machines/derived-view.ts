/** The query that stands for the view of a region's apps in a schema that has none. */
import { quoteName, type SqliteStore } from "@patina/database";

/** Has the meaning of the default schema's view, over all tables of machines. Undefined if there is no such table. */
export function derivedView(store: Pick<SqliteStore, "apps" | "columns">): string | undefined {
  const tables = store.apps.machineTables();
  if (tables.length === 0) return undefined;
  const has = (table: string, column: string): boolean =>
    store.columns(table).some((name) => name.toLowerCase() === column);
  const withState = tables.filter((table) => has(table, "state"));
  const rows = tables.map((table) => {
    const app = quoteName(store.apps.column(table) ?? "app");
    // Beside a table of machines, one without states and addresses has things like volumes, which must not attract traffic.
    const assumed = withState.length === 0 || has(table, "address") ? "'started'" : "'stopped'";
    const state = withState.includes(table) ? "state" : assumed;
    return `SELECT ${app} AS app, ${state} IS 'started' AS serves FROM ${quoteName(table)}
      WHERE ${app} IS NOT NULL AND ${state} IS NOT 'destroyed'`;
  });
  return `SELECT app, iif(max(serves), 'serving', 'standby') AS class FROM (${rows.join(" UNION ALL ")}) GROUP BY app`;
}
