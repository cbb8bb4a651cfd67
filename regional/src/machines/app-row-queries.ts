/**
 * Builds the SQL that reads and counts one app's machine rows for `AppRows`. Each machine table is split into two
 * groups: the started rows, and the other rows. A `Group` has the table's name, columns and primary key, and the SQL
 * condition (`where`) for the group's rows. Rows that are too large are read "shortened", without their long values.
 */
import { quoteName, type ReplicatedDatabase } from "@patina/database";
import { fromWhereAppSql, type Group, STATE } from "./instances.js";

export const DESTROYED = "destroyed";
export const AND_NOT_DESTROYED = ` AND ${STATE} IS NOT '${DESTROYED}'`;
/**
 * In a shortened row, a value above its limit becomes NULL. The limit `needed` applies to the key, `id` and `tags`,
 * which endpoint lists need. The limit `usual` applies to all other columns.
 */
const SHORT_BYTES = { usual: 300, needed: 16 << 10 };

export type RowSource = Pick<ReplicatedDatabase, "apps" | "columns" | "read" | "rows">;

/** Selects each row's columns, followed by its key. For example: `SELECT *, "id" FROM "machines" WHERE "app" = ?`. */
export function selectAppRows(database: RowSource, group: Group, isShortened: boolean): string {
  const columns = isShortened ? group.columns.map((name) => shortenedColumn(group, name)).join() : "*";
  const fromTableWhereApp = fromWhereAppSql(database, group.table);
  return `SELECT ${columns}, ${group.key.map(quoteName).join()} ${fromTableWhereApp}`;
}

/** Returns SQL that replaces a long value with NULL. SQLite knows a value's length without reading the value. */
function shortenedColumn(group: Group, name: string): string {
  const isNeeded = group.key.includes(name) || ["id", "tags"].includes(name);
  const maxBytes = isNeeded ? SHORT_BYTES.needed : SHORT_BYTES.usual;
  return `iif(octet_length(${quoteName(name)}) > ${maxBytes}, NULL, ${quoteName(name)})`;
}

export function countNotDestroyed(database: RowSource, groups: readonly Group[], app: string): number {
  let count = 0;
  for (const { table, columns, where } of groups) {
    const stateFilter = columns.includes(STATE) ? AND_NOT_DESTROYED : "";
    const fromTableWhereApp = fromWhereAppSql(database, table);
    const sql = `SELECT count(*) ${fromTableWhereApp} AND ${where}${stateFilter}`;
    count += Number(database.read(sql, [app])[0]?.[0] ?? 0);
  }
  return count;
}
