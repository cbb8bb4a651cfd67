/**
 * Implements `patina salvage replay`. When a restore reverts writes, each agent saves ("salvages") the affected rows in
 * a file. A replay writes them to the running cluster again:
 *
 *   1. Load each row's latest saved state from all the files into a temporary table, `rows`.
 *   2. Check that the region still knows which of the rows' machines have since moved to other regions.
 *   3. Have `rewrite` compare the rows with the cluster's, and write those that have no newer write.
 */
import { AppError } from "@patina/base";
import { MOVE_NOTES_FOR_MS } from "@patina/moves";
import type { Fleet } from "@patina/operator";
import { Database } from "@patina/sqlite";
import type { Difference } from "../rewrite/difference.js";
import { lastMoveMs } from "../rewrite/internal-tables.js";
import { openLiveCluster, type LiveCluster } from "../rewrite/live-cluster.js";
import { type RewriteOptions, rewrite } from "../rewrite/rewrite.js";
import { type SavedRowSelection, loadLatestRows } from "./load-rows.js";
import type { Source } from "./sources.js";
import { wantedTable } from "./wanted-rows.js";

export interface Replay extends RewriteOptions, SavedRowSelection {
  readonly fleet: Fleet;
  readonly cluster: string;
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

/** Reads all files before it writes, and throws only before the first write. */
export async function replaySalvage(replay: Replay): Promise<Replayed> {
  const cluster = await openLiveCluster(replay.fleet, replay.cluster);
  const db = new Database("");
  try {
    const filesLoadedInFull = await loadLatestRows(db, cluster, replay);
    const counts = new Map(db.prepare<[], [string, number]>("SELECT tbl, count(*) FROM rows GROUP BY 1").raw().all());
    const tables = cluster.schema.tables.filter(({ name }) => counts.has(name));
    await checkMovesKnown(db, cluster, replay);
    const wanted = await Promise.all(tables.map(async (table) => wantedTable(db, cluster, table)));
    const difference = await rewrite(cluster, wanted, replay);
    const rows = [...counts.values()].reduce((a, b) => a + b, 0);
    // All files are still needed after a dry run (in which `mayWrite` is false), or if any row was left unwritten.
    return { rows, ...difference, finished: replay.mayWrite && difference.unwritten === 0 ? filesLoadedInFull : [] };
  } finally {
    db.close();
  }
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
  // Only a row that belongs to an app, and whose primary key is `id`, can be a moved machine.
  const movable = schema.tables.filter(({ key, appColumn }) => key.join() === "id" && appColumn !== undefined);
  if (movable.every((table) => findOlderRow.get(table.name, knownSinceMs) === undefined)) return;
  const why = `${name} may have forgotten moves of machines between regions from before ${new Date(knownSinceMs).toISOString()}`;
  const hint =
    "A replay would list such a machine twice. Check the rows to insert with --dry-run, and add --ignore-old-moves.";
  if (replay.mayWrite) throw new AppError("moves-forgotten", why, { hint });
  replay.say(`${why}. ${hint}`);
}
