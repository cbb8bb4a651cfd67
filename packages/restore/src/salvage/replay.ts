/**
 * Implements `patina salvage replay`. When a restore reverts writes, each agent saves ("salvages") the affected rows in
 * a file. A replay writes these rows back to the running cluster:
 *
 *   1. Load each row's latest saved state from the files into a temporary table, `rows`.
 *   2. Check that the rows are not too old to replay safely.
 *   3. Write each saved row, unless the cluster has a newer version.
 */
import { AppError } from "@patina/base";
import { MOVE_NOTES_FOR_MS } from "@patina/moves";
import type { Fleet } from "@patina/operator";
import { Database } from "@patina/sqlite";
import type { Difference } from "../rewrite/difference.ts";
import { lastMoveMs } from "../rewrite/internal-tables.ts";
import { openLiveCluster, type LiveCluster } from "../rewrite/live-cluster.ts";
import { type RewriteOptions, rewrite } from "../rewrite/rewrite.ts";
import { type SavedRowSelection, loadLatestRows } from "./load-rows.ts";
import type { Source } from "./sources.ts";
import { wantedTable } from "./wanted-rows.ts";

export interface Replay extends RewriteOptions, SavedRowSelection {
  readonly fleet: Fleet;
  readonly cluster: string;
  /** Skips `checkMovesKnown`, because the operator has checked that no selected machine has moved between regions. */
  readonly ignoresOldMoves?: boolean;
  /** Whether to write even the rows that a valid lease covers. */
  readonly writesLeased?: boolean;
}

export interface Replayed extends Difference {
  /** The number of distinct rows that matched the filter. */
  readonly rows: number;
  /** The files that are no longer needed, because the cluster has each of their rows, or a newer version of it. */
  readonly finished: readonly Source[];
}

/** Runs the replay, and reports what it has changed. If it throws, nothing has been written. */
export async function replaySalvage(replay: Replay): Promise<Replayed> {
  const cluster = await openLiveCluster(replay.fleet, replay.cluster);
  const db = new Database("");
  try {
    const filesLoadedInFull = await loadLatestRows(db, cluster, replay);
    const counts = new Map(db.prepare<[], [string, number]>("SELECT tbl, count(*) FROM rows GROUP BY 1").raw().all());
    const tables = cluster.schema.tables.filter(({ name }) => counts.has(name));
    await checkMovesKnown(db, cluster, replay);
    const { writesLeased = false } = replay;
    const wanted = await Promise.all(
      tables.map(async (table) => ({ ...(await wantedTable(db, cluster, table)), writesLeased })),
    );
    const difference = await rewrite(cluster, wanted, replay);
    const rows = [...counts.values()].reduce((a, b) => a + b, 0);
    const hasSkippedLeased = difference.counts.some(({ outcome }) => outcome === "registered");
    if (hasSkippedLeased) replay.say("left out: rows that a lease covers. To write them too, add --leased");
    // All files are still needed after a dry run (in which `mayWrite` is false), or if any row was left unwritten.
    const isFinished = replay.mayWrite && difference.unwritten === 0 && !hasSkippedLeased;
    return { rows, ...difference, finished: isFinished ? filesLoadedInFull : [] };
  } finally {
    db.close();
  }
}

/**
 * Throws if a saved row is so old that the region may have forgotten a later move of its machine. A dry run only warns.
 *
 * When a machine moves from iad to fra, iad keeps a note of the move. The note makes a replay skip the machine's row.
 * Once the note has expired, a replay would write the row back, and both iad and fra would list the machine.
 */
async function checkMovesKnown(db: Database, { name, reader, schema }: LiveCluster, replay: Replay): Promise<void> {
  if (replay.ignoresOldMoves === true) return;
  // Move notes are kept for a limited time, counted back from the region's latest move.
  const knownSinceMs = (await lastMoveMs(reader)) - MOVE_NOTES_FOR_MS;
  const findOlderRow = db.prepare("SELECT 1 FROM rows WHERE tbl = ? AND at < ? AND NOT (row ->> 'deleted')");
  // Only tables with an app column and the primary key `id` can hold machines that move.
  const movable = schema.tables.filter(({ key, appColumn }) => key.join() === "id" && appColumn !== undefined);
  if (movable.every((table) => findOlderRow.get(table.name, knownSinceMs) === undefined)) return;
  const why = `${name} may have forgotten moves of machines between regions from before ${new Date(knownSinceMs).toISOString()}`;
  const hint =
    "A replay would list such a machine twice. Check the rows to insert with --dry-run, and add --ignore-old-moves.";
  if (replay.mayWrite) throw new AppError("moves-forgotten", why, { hint });
  replay.say(`${why}. ${hint}`);
}
