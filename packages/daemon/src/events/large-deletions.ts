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
  const deletions: Deletion[] = [];
  for (const [table, byApp] of countDeletedRows(changed)) {
    const rows = [...byApp.values()].reduce((sum, count) => sum + count, 0);
    const isLarge = rows >= LARGE_DELETION_ROWS || emptiesAnApp(byApp, (app) => hasRows(table, app));
    if (isLarge) deletions.push({ subject: subjectText(table, byApp), rows });
  }
  return deletions;
}

/** The number of deleted rows of each app. Rows that belonged to no app are counted under undefined. */
type CountsByApp = Map<string | undefined, number>;

function countDeletedRows(changed: readonly ChangedRow[]): Map<string, CountsByApp> {
  const byTable = new Map<string, CountsByApp>();
  for (const { table, kind, appBefore } of changed) {
    if (kind !== "delete") continue;
    const byApp = byTable.get(table) ?? new Map<string | undefined, number>();
    byApp.set(appBefore, (byApp.get(appBefore) ?? 0) + 1);
    byTable.set(table, byApp);
  }
  return byTable;
}

function emptiesAnApp(byApp: CountsByApp, hasRowsLeft: (app: string) => boolean): boolean {
  for (const [app, count] of byApp) {
    if (app === undefined) continue;
    if (count >= LAST_ROWS_OF_APP && !hasRowsLeft(app)) return true;
  }
  return false;
}

function subjectText(table: string, byApp: CountsByApp): string {
  const apps = [...byApp.keys()].filter((app) => app !== undefined).sort();
  if (apps.length === 0 || apps.length > APPS_NAMED_MAX) return table;
  return `${table} of ${apps.join(", ")}`;
}
