/**
 * Reads the files in which agents saved their rows before a restore, so that `patina salvage replay` can write the rows
 * back. The operator's filter selects the rows. If several files have the same row, only its latest state is kept.
 */
import { AppError } from "@patina/base";
import type { SalvagedRow } from "@patina/database";
import { type Database } from "@patina/sqlite";
import type { LiveCluster } from "../rewrite/live-cluster.ts";
import { columnsOf } from "../rewrite/live-rows.ts";
import { type RowFilter } from "./filter.ts";
import { type Source, rowsOf } from "./sources.ts";

export interface SavedRowSelection {
  /** The files of saved rows. Each is a path on this host, or an object that describes a file at an agent. */
  readonly sources: readonly Source[];
  readonly filter: RowFilter;
  readonly say: (message: string) => void;
}

/**
 * Loads the selected rows into a new table `rows` of the temporary database `db`. Returns the files in which every row
 * was selected. Throws if a row's table no longer exists, or if the row lacks a column of the table's primary key.
 */
export async function loadLatestRows(
  db: Database,
  cluster: LiveCluster,
  selection: SavedRowSelection,
): Promise<Source[]> {
  const { sources, filter, say } = selection;
  // The transaction needs no commit, because the caller reads through this connection, and then discards the database.
  db.exec("BEGIN; CREATE TABLE rows (tbl, key, epoch, at, version, original, row, PRIMARY KEY (tbl, key))");
  // The incoming row (`excluded`) replaces the stored row unless it is older. These columns are compared in order:
  // 1. `epoch`, which counts the row's changes of owner. Earlier releases saved no epoch. The difference of the two
  //    epochs is then NULL, and `coalesce` turns it into a tie.
  // 2. `at`, the time of the write in Unix milliseconds.
  // 3. `version`, the number of the writer's transaction.
  // 4. `original`, which is 1 for the writer's own copy.
  const upsert = db.prepare(`INSERT INTO rows VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE
    SET epoch = excluded.epoch, at = excluded.at, version = excluded.version, original = excluded.original, row = excluded.row
    WHERE (coalesce(excluded.epoch - epoch, 0), excluded.at, excluded.version, excluded.original) >= (0, at, version, original)`);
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
    const age = [row.epoch ?? null, Date.parse(row.at), row.version, Number(row.original === true)];
    upsert.run(row.table, JSON.stringify(key), ...age, JSON.stringify(row));
  });
  for (const name of removedColumns) say(`left out: ${name} is no longer in the schema`);
  checkFilter(cluster, selection);
  return fullySelected;
}

/** Warns or throws if the filter may not have selected what the operator meant. Call it after reading all rows. */
function checkFilter(cluster: LiveCluster, { sources, filter, say }: SavedRowSelection): void {
  const tables = new Set(cluster.schema.tables.map(({ name }) => name));
  for (const name of filter.tables)
    if (!tables.has(name)) say(`--table ${name} selects nothing: ${cluster.name} has no such table`);
  if (filter.hasUndecided)
    say(
      "left out: deletions so old that their writer and time are unknown. --dry-run without these filters shows them",
    );
  const [unknownWriter] = filter.unknownWriters;
  // The filter can name the workers whose writes to select. An unknown name is probably a typo, unless no file was
  // read.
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
 * Passes each selected row to `take`, and returns the files in which every row was selected. Identical files have the
 * same id, and are read only once.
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
