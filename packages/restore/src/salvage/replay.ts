/**
 * Counts and replays saved ("salvaged") rows, for `patina salvage`. When a restore reverts writes, each agent saves the
 * affected rows in a file, and a replay writes them to the running cluster again. Most rows are in several agents'
 * files, so they are first deduplicated in a temporary database.
 */
import { toValues } from "@patina/api";
import { AppError, originNode } from "@patina/base";
import type { MoveNote } from "@patina/endpoints";
import { MOVE_NOTES_FOR_MS } from "@patina/moves";
import type { Fleet } from "@patina/operator";
import { Database } from "@patina/sqlite";
import type { SalvagedRow, TableSchema } from "@patina/database";
import type { WantedRow, WantedTable } from "../rewrite/compare.js";
import { ACTIONS, endOfMs } from "@patina/backup";
import { type LiveCluster, openLiveCluster } from "../rewrite/live-cluster.js";
import { columnsOf, lastMoveMs, moveNotes, moveTimes } from "../rewrite/live-rows.js";
import type { Difference } from "../rewrite/plan.js";
import { rewrite, type RewriteOptions } from "../rewrite/rewrite.js";
import type { RowFilter } from "./filter.js";
import { rowsOf, type Source } from "./sources.js";

export interface SalvageCount {
  readonly table: string;
  readonly node: string;
  readonly rows: number;
  readonly deleted: number;
}

export interface Replay extends RewriteOptions {
  readonly fleet: Fleet;
  readonly cluster: string;
  readonly sources: readonly Source[];
  readonly filter: RowFilter;
  /** Skips `checkMovesKnown`, because the operator has checked that no selected machine has moved between regions. */
  readonly ignoresOldMoves?: boolean;
}

export interface Replayed extends Difference {
  /** The number of distinct rows that matched the filter. */
  readonly rows: number;
  /**
   * The files that are no longer needed, because each of their rows is in the cluster or has been superseded by a newer
   * write.
   */
  readonly finished: readonly Source[];
}

/**
 * A restore can recreate a moved machine's row from the copy in its move note. That write happens before the move is
 * closed, and within this time after the note's `copied`.
 */
const COPIED_WITHIN_MS = 30_000;

export async function countSalvage(sources: readonly Source[], filter: RowFilter): Promise<SalvageCount[]> {
  const db = new Database("").exec("BEGIN; CREATE TABLE rows (id PRIMARY KEY, tbl, node, deleted, at) WITHOUT ROWID");
  try {
    const add = db.prepare("INSERT OR IGNORE INTO rows VALUES (?, ?, ?, ?, ?)");
    await readAll(sources, filter, ({ origin, version, table, values, deleted, at }) => {
      add.run(JSON.stringify([origin, version, table, values]), table, originNode(origin), deleted ? 1 : 0, at);
    });
    const sql = `SELECT tbl AS "table", node, count(*) AS rows, sum(deleted) AS deleted FROM rows GROUP BY 1, 2 ORDER BY min(at)`;
    return db.prepare<[], SalvageCount>(sql).all();
  } finally {
    db.close();
  }
}

/** Reads all files before it writes, and throws only before the first write. */
export async function replaySalvage(replay: Replay): Promise<Replayed> {
  const cluster = await openLiveCluster(replay.fleet, replay.cluster);
  const db = new Database("");
  try {
    const fullySelected = await gather(db, cluster, replay);
    const counts = new Map(db.prepare<[], [string, number]>("SELECT tbl, count(*) FROM rows GROUP BY 1").raw().all());
    const tables = cluster.schema.tables.filter(({ name }) => counts.has(name));
    await checkMovesKnown(db, cluster, replay);
    const wanted = await Promise.all(tables.map(async (table) => wantedOf(db, cluster, table)));
    const difference = await rewrite(cluster, wanted, replay);
    const rows = [...counts.values()].reduce((a, b) => a + b, 0);
    return { rows, ...difference, finished: replay.mayWrite && difference.unwritten === 0 ? fullySelected : [] };
  } finally {
    db.close();
  }
}

/** Loads the latest saved state of each row into `db`. Returns the files from which the filter excluded nothing. */
async function gather(db: Database, cluster: LiveCluster, { sources, filter, say }: Replay): Promise<Source[]> {
  db.exec("BEGIN; CREATE TABLE rows (tbl, key, epoch, at, version, row, PRIMARY KEY (tbl, key))");
  // The state with the highest epoch, time and version wins. Files of earlier releases have no epoch, so it is then
  // ignored.
  const add = db.prepare(`INSERT INTO rows VALUES (?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE
    SET epoch = excluded.epoch, at = excluded.at, version = excluded.version, row = excluded.row
    WHERE (coalesce(excluded.epoch - epoch, 0), excluded.at, excluded.version) >= (0, at, version)`);
  const tables = new Map(
    cluster.schema.tables.map((it) => [it.name, { key: it.key, columns: new Set(columnsOf(it)) }]),
  );
  const removedColumns = new Set<string>();
  const hint =
    "Nothing was changed. Bring the table back with `patina schema apply FILE --region REGION`, or name the others with --table.";
  const fullySelected = await readAll(sources, filter, (row) => {
    const table = tables.get(row.table);
    if (table === undefined) throw new AppError("table-unknown", `${cluster.name} has no table ${row.table}`, { hint });
    const key = table.key.map((name) => row.values[name] ?? null);
    if (key.includes(null))
      throw new AppError("bad-request", `a row of ${row.table} lacks its key (${table.key.join(", ")})`, { hint });
    for (const name of Object.keys(row.values))
      if (!table.columns.has(name)) removedColumns.add(`${row.table}.${name}`);
    add.run(row.table, JSON.stringify(key), row.epoch ?? null, Date.parse(row.at), row.version, JSON.stringify(row));
  });
  for (const name of removedColumns) say(`left out: ${name} is no longer in the schema`);
  for (const name of filter.tables)
    if (!tables.has(name)) say(`--table ${name} selects nothing: ${cluster.name} has no such table`);
  if (filter.hasUndecided)
    say(
      "left out: deletions so old that their writer and time are unknown. --dry-run without these filters shows them",
    );
  const [unknownWriter] = filter.unknownWriters;
  // A writer that matches nothing is probably a typo, unless there were no files in which it could have appeared.
  if (unknownWriter === undefined || sources.length === 0) return fullySelected;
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
async function readAll(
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

/**
 * Rejects rows that are older than the region's notes about moves between regions. Without its note, a machine that has
 * since moved away would be written again, and so listed twice.
 */
async function checkMovesKnown(db: Database, { name, reader, schema }: LiveCluster, replay: Replay): Promise<void> {
  if (replay.ignoresOldMoves === true) return;
  // Move notes are kept for a limited time, counted back from the region's latest move.
  const knownSinceMs = (await lastMoveMs(reader)) - MOVE_NOTES_FOR_MS;
  const findOlderRow = db.prepare("SELECT 1 FROM rows WHERE tbl = ? AND at < ? AND NOT (row ->> 'deleted')");
  const movable = schema.tables.filter(({ key, appColumn }) => key.join() === "id" && appColumn !== undefined);
  if (movable.every((table) => findOlderRow.get(table.name, knownSinceMs) === undefined)) return;
  const why = `${name} may have forgotten moves of machines between regions from before ${new Date(knownSinceMs).toISOString()}`;
  const hint =
    "A replay would list such a machine twice. Check the rows to insert with --dry-run, and add --ignore-old-moves.";
  if (replay.mayWrite) throw new AppError("moves-forgotten", why, { hint });
  replay.say(`${why}. ${hint}`);
}

/** Describes a table's saved rows for `rewrite`, which has to leave out machines that have since moved away. */
async function wantedOf(db: Database, { name, reader }: LiveCluster, table: TableSchema): Promise<WantedTable> {
  const [noteById, noteTimeById] = await Promise.all([moveNotes(reader, table), moveTimes(reader, table)]);
  const copies = new Map<string, number>();
  for (const [id, text] of noteById) {
    const { copied } = JSON.parse(text) as MoveNote;
    if (copied !== undefined) copies.set(id, Math.min(noteTimeById.get(id) ?? 0, copied + COPIED_WITHIN_MS));
  }
  const salvagedMs = db.prepare<[string, string], number>("SELECT at FROM rows WHERE tbl = ? AND key = ?").pluck();
  const isLaterMove = (id: string, text: string): boolean => {
    const { state, region, life = 0 } = JSON.parse(text) as MoveNote;
    // `gone` means that the machine has moved away. A note that names this region itself has released the id, after the
    // machine had moved away and been deleted. That counts only if its moves began (`life`) after the saved write.
    return state === "gone" || (region === name && life > (salvagedMs.get(table.name, JSON.stringify([id])) ?? life));
  };
  return { table, rows: latestRows(db, table, copies), actions: ACTIONS, mayHandOver: true, isLaterMove };
}

/**
 * Yields a table's saved rows. `copies` says when a restore recreated a row from its move note. Such a write is recent
 * but has older values than the saved row, so the replay may overwrite it.
 */
function* latestRows(db: Database, table: TableSchema, copies: ReadonlyMap<string, number>): Generator<WantedRow> {
  for (const text of db.prepare<[string], string>("SELECT row FROM rows WHERE tbl = ?").pluck().iterate(table.name)) {
    const { values: json, deleted, at, epoch } = JSON.parse(text) as SalvagedRow;
    const values = toValues(json);
    const key = table.key.map((name) => values[name] ?? null);
    // The replay overwrites only writes up to `until`, so that anything newer than the saved row is kept.
    const bounds = { until: endOfMs(Math.max(Date.parse(at), copies.get(String(key[0])) ?? 0)), epoch };
    yield { key, values: deleted ? undefined : values, bounds };
  }
}
