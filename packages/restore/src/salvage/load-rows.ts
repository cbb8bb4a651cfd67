/**
 * Loads the rows that agents saved before a restore into a temporary database, as the first step of `patina salvage
 * replay`. Several agents' files may have the same row in different states, and only the latest state is kept. The
 * result is the table `rows`, in which `key` and `row` are JSON, and `at` is the write's time in Unix milliseconds.
 */
import { AppError } from "@patina/base";
import type { SalvagedRow } from "@patina/database";
import { type Database } from "@patina/sqlite";
import type { LiveCluster } from "../rewrite/live-cluster.js";
import { columnsOf } from "../rewrite/live-rows.js";
import { type RowFilter } from "./filter.js";
import { type Source, rowsOf } from "./sources.js";

export interface SavedRowSelection {
  /** The files of saved rows. Each is a path on this host, or an object that describes a file at an agent. */
  readonly sources: readonly Source[];
  readonly filter: RowFilter;
  readonly say: (message: string) => void;
}

/** Returns the files from which the filter excluded nothing. Throws if a row's table or key no longer exists. */
export async function loadLatestRows(
  db: Database,
  cluster: LiveCluster,
  selection: SavedRowSelection,
): Promise<Source[]> {
  const { sources, filter, say } = selection;
  // The transaction needs no commit, because the caller reads through this connection, and then discards the database.
  db.exec("BEGIN; CREATE TABLE rows (tbl, key, epoch, at, version, row, PRIMARY KEY (tbl, key))");
  // A new state (`excluded`) replaces the stored one unless it is older. The first difference decides:
  // 1. `epoch`, which counts the row's changes of owner. Earlier releases saved none, and `coalesce` makes that a tie.
  // 2. `at`, the time of the write.
  // 3. `version`, the number of the writer's transaction.
  const upsert = db.prepare(`INSERT INTO rows VALUES (?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE
    SET epoch = excluded.epoch, at = excluded.at, version = excluded.version, row = excluded.row
    WHERE (coalesce(excluded.epoch - epoch, 0), excluded.at, excluded.version) >= (0, at, version)`);
  const tables = new Map(
    cluster.schema.tables.map((it) => [it.name, { key: it.key, columns: new Set(columnsOf(it)) }]),
  );
  const removedColumns = new Set<string>();
  const hint =
    "Nothing was changed. Bring the table back with `patina schema apply FILE --region REGION`, or name the others with --table.";
  const fullySelected = await forEachSelectedRow(sources, filter, (row) => {
    const table = tables.get(row.table);
    if (table === undefined) throw new AppError("table-unknown", `${cluster.name} has no table ${row.table}`, { hint });
    const key = table.key.map((name) => row.values[name] ?? null);
    if (key.includes(null))
      throw new AppError("bad-request", `a row of ${row.table} lacks its key (${table.key.join(", ")})`, { hint });
    for (const name of Object.keys(row.values))
      if (!table.columns.has(name)) removedColumns.add(`${row.table}.${name}`);
    upsert.run(row.table, JSON.stringify(key), row.epoch ?? null, Date.parse(row.at), row.version, JSON.stringify(row));
  });
  for (const name of removedColumns) say(`left out: ${name} is no longer in the schema`);
  checkFilter(cluster, selection);
  return fullySelected;
}

/** Reports filters that may not have selected what the operator meant. The filter must have seen all rows. */
function checkFilter(cluster: LiveCluster, { sources, filter, say }: SavedRowSelection): void {
  const tables = new Set(cluster.schema.tables.map(({ name }) => name));
  for (const name of filter.tables)
    if (!tables.has(name)) say(`--table ${name} selects nothing: ${cluster.name} has no such table`);
  if (filter.hasUndecided)
    say(
      "left out: deletions so old that their writer and time are unknown. --dry-run without these filters shows them",
    );
  const [unknownWriter] = filter.unknownWriters;
  // A writer that matches nothing is probably a typo, unless there were no files in which it could have appeared.
  if (unknownWriter === undefined || sources.length === 0) return;
  throw new AppError(
    "bad-request",
    `${unknownWriter} is neither a worker of ${cluster.name} nor the writer of a salvaged row`,
    {
      hint: "Nothing was changed. `patina salvage list --region REGION` shows the writers.",
    },
  );
}

/**
 * Passes each matching row to `take`, reading identical files only once. Returns the files in which every row matched.
 */
export async function forEachSelectedRow(
  sources: readonly Source[],
  filter: RowFilter,
  take: (row: SalvagedRow) => void,
): Promise<Source[]> {
  const isFullySelected = new Map<string, boolean>();
  const idOf = (source: Source): string => (typeof source === "string" ? source : source.id);
  for (const source of sources) {
    if (isFullySelected.has(idOf(source))) continue;
    isFullySelected.set(idOf(source), true);
    for await (const row of rowsOf(source)) {
      if (filter.passes(row)) take(row);
      else isFullySelected.set(idOf(source), false);
    }
  }
  return sources.filter((source) => isFullySelected.get(idOf(source)) === true);
}
