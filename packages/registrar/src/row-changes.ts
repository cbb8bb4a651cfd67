/**
 * Compares the rows that the registrar wants in the `machines` table with the stored rows, and plans one SQL statement
 * for each difference. A stored row is "stale" if it could send clients to a wrong address. Changes to stale rows are
 * listed separately, so that the caller can write them first. For example, if a deploy replaces a container, the old
 * row is deleted before the new row is added.
 */

export type Row = Readonly<Record<"app" | "state" | "address" | "tags" | "meta", string>>;
/** The rows by service id, such as `web` for the row whose id is `iad-1/docker/web`. */
export type StoredRows = ReadonlyMap<string, Readonly<Record<string, unknown>>>;

/** A schema from the first release lacks these columns. */
const OPTIONAL_COLUMNS = ["tags", "meta"];
const DELETE = "DELETE FROM machines WHERE id = ? COLLATE BINARY AND worker = ?";

export interface Change {
  readonly id: string;
  /** The text to log once the change is written. */
  readonly logText: string;
  /** A statement whose parameters are the row's id, the worker, and then `values`. */
  readonly sql: string;
  readonly values: readonly string[];
}

interface Plan {
  /** Stops, deletes or corrects the stale rows. */
  readonly staleRowChanges: Change[];
  readonly otherChanges: Change[];
}

/** `columns` are the columns that the region's table has. */
export function planChanges(wanted: ReadonlyMap<string, Row>, rows: StoredRows, columns: readonly string[]): Plan {
  const stops: Change[] = [];
  const corrections: Change[] = [];
  const otherChanges: Change[] = [];
  for (const [id, row] of wanted) {
    const stored = rows.get(id);
    const cells = Object.entries(row).filter(([name]) => columns.includes(name) || !OPTIONAL_COLUMNS.includes(name));
    if (cells.every(([name, value]) => stored?.[name] === value)) continue;
    const change = { id, logText: `${row.app} is ${row.state} ${row.address}`, ...upsertOf(cells) };
    // Only a started row gets traffic. It is stale if its service has stopped, or has another address or app.
    if (stored?.["state"] !== "started") otherChanges.push(change);
    else if (row.state !== "started") stops.push(change);
    else if (stored["address"] === row.address && stored["app"] === row.app) otherChanges.push(change);
    else corrections.push(change);
  }
  const deletions: Change[] = [];
  for (const id of rows.keys())
    if (!wanted.has(id)) deletions.push({ id, logText: "removed", sql: DELETE, values: [] });
  return { staleRowChanges: [...stops, ...deletions, ...corrections], otherChanges };
}

/** The `WHERE` clause leaves an existing row alone if it belongs to another worker. */
function upsertOf(cells: readonly (readonly [string, string])[]): Pick<Change, "sql" | "values"> {
  const names = cells.map(([name]) => name);
  const sql = `INSERT INTO machines (id, worker, ${names.join()}) VALUES (?, ?${", ?".repeat(names.length)})
    ON CONFLICT (id) DO UPDATE SET ${names.map((name) => `${name} = excluded.${name}`).join()} WHERE worker = excluded.worker`;
  return { sql, values: cells.map(([, value]) => value) };
}
