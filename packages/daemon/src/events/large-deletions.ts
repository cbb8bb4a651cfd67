/** Decides which deletions of a transaction are worth an event. */
import type { ChangedRow } from "@patina/base";

/** A transaction that deletes so many rows of one table is recorded. */
export const LARGE_DELETION_ROWS = 100;
/** So is one that deletes this many rows of one app, and leaves it none. */
export const LAST_ROWS_OF_APP = 10;
const APPS_NAMED_MAX = 5;

export interface Deletion {
  readonly subject: string;
  readonly rows: number;
}

export function largeDeletions(
  changed: readonly ChangedRow[],
  hasRows: (table: string, app: string) => boolean,
): Deletion[] {
  if (changed.length < LAST_ROWS_OF_APP) return [];
  const byTable = new Map<string, Map<string | undefined, number>>();
  for (const { table, kind, appBefore } of changed) {
    if (kind !== "delete") continue;
    const byApp = byTable.get(table) ?? new Map<string | undefined, number>();
    byTable.set(table, byApp.set(appBefore, (byApp.get(appBefore) ?? 0) + 1));
  }
  return [...byTable].flatMap(([table, byApp]) => {
    const rows = [...byApp.values()].reduce((sum, some) => sum + some, 0);
    const isEmptied = ([app, some]: [string | undefined, number]): boolean =>
      app !== undefined && some >= LAST_ROWS_OF_APP && !hasRows(table, app);
    if (rows < LARGE_DELETION_ROWS && ![...byApp].some(isEmptied)) return [];
    const apps = [...byApp.keys()].filter((app) => app !== undefined).sort();
    const named = apps.length === 0 || apps.length > APPS_NAMED_MAX ? "" : ` of ${apps.join(", ")}`;
    return [{ subject: table + named, rows }];
  });
}
