/**
 * Works out, one table at a time, which rows `patina region undo` wants to write back: the checkpoint's state of each
 * selected row that differs from the running region.
 *
 * A machine that has moved between regions since the checkpoint differs too, but reverting its row would delete it or
 * list it twice. A region keeps a note about each move for a limited time, and those notes identify such machines.
 */
import type { Rules, Bounds } from "@patina/backup";
import { AppError } from "@patina/base";
import { type TableSchema, rowsTable } from "@patina/database";
import { MOVE_NOTES_FOR_MS } from "@patina/moves";
import { type Database } from "@patina/sqlite";
import type { WantedTable } from "../rewrite/compare.ts";
import { lastMoveMs } from "../rewrite/internal-tables.ts";
import type { LiveCluster } from "../rewrite/live-cluster.ts";
import { latestForgottenDeletion } from "../rewrite/live-rows.ts";
import type { RewriteOptions } from "../rewrite/rewrite.ts";
import { differingRows } from "./differing-rows.ts";
import type { Past } from "./past.ts";
import { type Selection, selectTables } from "./selection.ts";

export interface UndoOptions extends Selection, Rules, RewriteOptions {
  /** The operator knows that no selected machine has moved between regions, even if the region has forgotten moves. */
  readonly ignoresOldMoves: boolean;
  /** Rows return even if they may have been deleted after the last time to revert. */
  readonly includesDoubtful: boolean;
}

/** `past` is the restored checkpoint, and `bounds` gives the timestamps of the writes that may be reverted. */
export async function* wantedTables(
  cluster: LiveCluster,
  past: Past,
  undo: UndoOptions,
  bounds: Bounds,
): AsyncGenerator<WantedTable> {
  const { db } = past;
  const { actions, mayHandOver, say } = undo;
  const { tables, notes: omissions } = selectTables({ past: past.schema, present: cluster.schema }, undo);
  for (const omission of omissions) say(`left out: ${omission}`);
  const includesMachines = tables.some(({ table }) => table.appColumn !== undefined);
  if (includesMachines) await checkMovesKnown(cluster, past, undo);
  for (const selected of tables) {
    const { table } = selected;
    say(`comparing ${table.name}`);
    const forgottenUpTo = undo.includesDoubtful ? undefined : await latestForgottenDeletion(cluster.reader);
    const rows = await differingRows(cluster.reader, db, selected, { ...bounds, forgottenUpTo });
    const moves = moveNotesIn(db, table);
    // A machine has moved since the checkpoint if its current note differs from the checkpoint's.
    const isLaterMove = (id: string, note: string): boolean => moves.get(id) !== note;
    yield { table, actions, mayHandOver, isLaterMove, rows };
  }
}

/**
 * Checks that the region still has the notes of all moves since the checkpoint. If it may not, a real undo throws, and
 * a dry run only warns. Without its note, a machine that has moved away looks deleted, and one that has arrived looks
 * newly created.
 */
async function checkMovesKnown({ name, reader }: LiveCluster, { manifest }: Past, undo: UndoOptions): Promise<void> {
  // A forgotten move can only cause a wrong insert or delete, so an undo that merely updates rows is safe.
  if (undo.ignoresOldMoves || undo.actions.every((action) => action === "update")) return;
  // It takes a later move to delete an expired note, so count back from the last move rather than from now.
  const knownSinceMs = (await lastMoveMs(reader)) - MOVE_NOTES_FOR_MS;
  if (knownSinceMs <= manifest.takenAtMs) return;
  const why = `${name} may have forgotten moves of machines between regions from before ${new Date(knownSinceMs).toISOString()}`;
  const hint =
    "An undo would delete such a machine, or list it twice. Check the rows to insert and delete, and add --ignore-old-moves; or use --only changed.";
  if (undo.mayWrite) throw new AppError("moves-forgotten", why, { hint });
  undo.say(`${why}. ${hint}`);
}

/** Reads the checkpoint's move notes by machine id. Checkpoints of the first release have no such table. */
function moveNotesIn(db: Database, { name }: TableSchema): Map<string, string> {
  const notes = rowsTable("_patina_moves");
  if (db.prepare("SELECT 1 FROM sqlite_schema WHERE name = ?").get(notes) === undefined) return new Map();
  return new Map(db.prepare<[string], [string, string]>(`SELECT id, note FROM ${notes} WHERE tbl = ?`).raw().all(name));
}
