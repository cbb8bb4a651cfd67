/**
 * Decides whether a client's transaction has deleted enough rows to be recorded in the cluster's event log. Deleting a
 * few machines is routine, but after a mass deletion an operator needs to know who made it, and when.
 */
import type { ChangedRow } from "@patina/base";

/** A transaction is recorded if it deletes at least this many rows of one table. */
export const LARGE_DELETION_ROWS = 100;
/** A transaction is also recorded if it deletes at least this many rows of one app, and the app has no rows left. */
export const LAST_ROWS_OF_APP = 10;
const APPS_NAMED_MAX = 5;

export interface Deletion {
  /** The table, followed by the affected apps if there are only a few, such as `machines of blog, shop`. */
  readonly subject: string;
  readonly rows: number;
}

/** Returns one entry for each table with a large deletion. `hasRows` must reflect the state after the transaction. */
export function largeDeletions(
  changed: readonly ChangedRow[],
  hasRows: (table: string, app: string) => boolean,
): Deletion[] {
  if (changed.length < LAST_ROWS_OF_APP) return [];
  // Count the deleted rows by table and app. Rows that belonged to no app are counted under undefined.
  const byTable = new Map<string, Map<string | undefined, number>>();
  for (const { table, kind, appBefore } of changed) {
    if (kind !== "delete") continue;
    const byApp = byTable.get(table) ?? new Map<string | undefined, number>();
    byTable.set(table, byApp.set(appBefore, (byApp.get(appBefore) ?? 0) + 1));
  }
  return [...byTable].flatMap(([table, byApp]) => {
    const rows = [...byApp.values()].reduce((sum, count) => sum + count, 0);
    const isEmptied = ([app, count]: [string | undefined, number]): boolean =>
      app !== undefined && count >= LAST_ROWS_OF_APP && !hasRows(table, app);
    if (rows < LARGE_DELETION_ROWS && ![...byApp].some(isEmptied)) return [];
    const apps = [...byApp.keys()].filter((app) => app !== undefined).sort();
    const appsSuffix = apps.length === 0 || apps.length > APPS_NAMED_MAX ? "" : ` of ${apps.join(", ")}`;
    return [{ subject: table + appsSuffix, rows }];
  });
}
