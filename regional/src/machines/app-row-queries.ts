/**
 * The SQL with which `AppRows` reads one app's machines into memory. Each machine table is read in groups: the started
 * rows, and the others. A `Group` has the table's name, columns and primary key, and the condition (`where`) that
 * selects its rows. If the full rows are too large, they are read "shortened", without their long values.
 */
import { quoteName, type ReplicatedDatabase } from "@patina/database";
import { appCondition, type Group, STATE } from "./instances.js";

export const DESTROYED = "destroyed";
export const AND_NOT_DESTROYED = ` AND ${STATE} IS NOT '${DESTROYED}'`;
/**
 * In a shortened row, longer values become NULL. Endpoint lists need the key and the tags, so those columns have the
 * higher limit.
 */
const SHORT_BYTES = { usual: 300, needed: 16 << 10 };

export type RowSource = Pick<ReplicatedDatabase, "apps" | "columns" | "read" | "rows">;

/** Selects each row's columns, followed by its key. For example: `SELECT *, "id" FROM "machines" WHERE "app" = ?`. */
export function selectAppRows(database: RowSource, group: Group, isShortened: boolean): string {
  const columns = isShortened ? group.columns.map((name) => shortenedColumn(group, name)).join() : "*";
  const fromTableWhereApp = appCondition(database, group.table);
  return `SELECT ${columns}, ${group.key.map(quoteName).join()} ${fromTableWhereApp}`;
}

/** Shortening is cheap in SQL, because SQLite knows a value's length without reading the value. */
function shortenedColumn(group: Group, name: string): string {
  const isNeeded = group.key.includes(name) || ["id", "tags"].includes(name);
  const maxBytes = isNeeded ? SHORT_BYTES.needed : SHORT_BYTES.usual;
  return `iif(octet_length(${quoteName(name)}) > ${maxBytes}, NULL, ${quoteName(name)})`;
}

export function countNotDestroyed(database: RowSource, groups: readonly Group[], app: string): number {
  let count = 0;
  for (const { table, columns, where } of groups) {
    const stateFilter = columns.includes(STATE) ? AND_NOT_DESTROYED : "";
    const fromTableWhereApp = appCondition(database, table);
    const sql = `SELECT count(*) ${fromTableWhereApp} AND ${where}${stateFilter}`;
    count += Number(database.read(sql, [app])[0]?.[0] ?? 0);
  }
  return count;
}
