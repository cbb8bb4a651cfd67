/**
 * Implements `patina region undo`, which reverts rows of a running region to their state in a checkpoint. It restores
 * the checkpoint on the workstation, finds the rows that differ, and has `rewrite` write their old values back. Unlike
 * a restore, it uses ordinary writes, so no agent restarts, and it can be limited to some tables or rows.
 */
import { AppError, type Hlc, hlcToMs } from "@patina/base";
import { type Damaged, withManifestCache, type Manifest, readManifest } from "@patina/checkpoint";
import { MOVE_NOTES_FOR_MS } from "@patina/moves";
import { agentsOf, type Fleet } from "@patina/operator";
import type { Database } from "@patina/sqlite";
import { rowsTable, type TableSchema } from "@patina/database";
import { openFleetStore } from "../procedures/fleet-store.js";
import { refuseFutureTime } from "../procedures/future-timestamps.js";
import type { WantedTable } from "../rewrite/compare.js";
import { type Bounds, endOfMs, type Rules } from "@patina/backup";
import { type LiveCluster, openLiveCluster } from "../rewrite/live-cluster.js";
import { lastMoveMs } from "../rewrite/live-rows.js";
import type { Difference } from "../rewrite/plan.js";
import { rewrite, type RewriteOptions } from "../rewrite/rewrite.js";
import { differingRows } from "./differing-rows.js";
import { openPast, type Past } from "./past.js";
import { type Selection, selectTables } from "./selection.js";
import { UnfinishedUndo } from "./unfinished.js";

export interface Undo extends Selection, Rules, RewriteOptions {
  readonly fleet: Fleet;
  readonly region: string;
  /** A time in ISO 8601, a checkpoint id, or `latest`. */
  readonly to: string;
  /** Writes made after this time are kept. It defaults to the start of the command. */
  readonly untilMs: number | undefined;
  /** The operator knows that no selected machine has moved between regions, although the region may have forgotten moves. */
  readonly ignoresOldMoves: boolean;
  /** The directory in which the workstation records unfinished undos. */
  readonly notesDir: string;
}

export interface Undone extends Difference {
  readonly region: string;
  readonly checkpoint: string;
  readonly takenAt: string;
  readonly until: string;
  readonly written: boolean;
}

/** Throws only before the first write. */
export async function undoRegion(undo: Undo): Promise<Undone> {
  const { fleet, region, to, untilMs, mayWrite, say } = undo;
  // Throws unless this is a region. The global tier's rows are derived, so they cannot be undone.
  agentsOf(fleet, region);
  const cluster = await openLiveCluster(fleet, region);
  const objects = withManifestCache(await openFleetStore(fleet, region), region);
  await refuseFutureTime(objects, to);
  const { id } = await readManifest(objects, region, to);

  const identity = [region, cluster.generation, id, undo.tables, undo.where, undo.actions, untilMs];
  const unfinished = new UnfinishedUndo(undo.notesDir, identity, say);
  // Writes are reverted up to the start of the first attempt, or up to `--until` if that is earlier. `unfinished.began`
  // is set only if this run continues an earlier attempt.
  const began = unfinished.began ?? cluster.began;
  const until = untilMs !== undefined && endOfMs(untilMs) < began ? endOfMs(untilMs) : began;
  if (unfinished.began !== undefined)
    say(`continuing an unfinished undo: writes after ${timeOf(until)} stay, unless you give another --until`);
  else if (mayWrite) unfinished.note(began);

  let past: Past | undefined;
  // If a first attempt throws, it has written nothing, so there is nothing to resume.
  let isFinished = unfinished.began === undefined;
  try {
    say(`reading checkpoint ${id}`);
    past = await openPast({ objects, cluster: region, which: to, onDamaged: refuseDamaged });
    const { manifest } = past;
    const bounds = { until, earlier: earlierThan(to, manifest, cluster) };
    const difference = await rewrite(cluster, wantedTables(cluster, past, undo, bounds), undo);
    isFinished = difference.unwritten === 0;
    const takenAt = new Date(manifest.takenAtMs).toISOString();
    return { region, checkpoint: manifest.id, takenAt, until: timeOf(until), written: mayWrite, ...difference };
  } finally {
    past?.db.close();
    if (mayWrite && isFinished) unfinished.forget();
  }
}

/** An undo never falls back to an older checkpoint, because that would revert more than the operator asked for. */
function refuseDamaged({ checkpoint, reason }: Damaged): never {
  throw new AppError("checkpoint-damaged", `${checkpoint} is damaged: ${reason}`, {
    hint: "Nothing was changed. Name an earlier one: `patina checkpoint list`.",
  });
}

function timeOf(hlc: Hlc): string {
  return new Date(hlcToMs(hlc)).toISOString();
}

/**
 * If `to` is a time, the checkpoint is somewhat older than that. Returns the range of timestamps before `to`, whose
 * writes must be kept although the checkpoint lacks them.
 */
function earlierThan(to: string, { id, generation, hlc }: Manifest, cluster: LiveCluster): Bounds["earlier"] {
  if (to === id || to === "latest") return undefined;
  // A rollback brings old timestamps back. After one, an old timestamp does not prove that the row had this state at
  // the requested time.
  return { after: generation === cluster.generation ? 0n : BigInt(hlc), upTo: endOfMs(Date.parse(to) - 1) };
}

async function* wantedTables(
  cluster: LiveCluster,
  past: Past,
  undo: Undo,
  bounds: Bounds,
): AsyncGenerator<WantedTable> {
  const { db } = past;
  const { actions, mayHandOver, say } = undo;
  const { tables, notes } = selectTables({ past: past.schema, present: cluster.schema }, undo);
  for (const note of notes) say(`left out: ${note}`);
  if (tables.some(({ table }) => table.appColumn !== undefined)) await checkMovesKnown(cluster, past, undo);
  for (const selected of tables) {
    const { table } = selected;
    say(`comparing ${table.name}`);
    const rows = await differingRows(cluster.reader, db, selected, bounds);
    const moves = moveNotesIn(db, table);
    // A machine has moved since the checkpoint if its current note differs from the checkpoint's.
    const isLaterMove = (id: string, note: string): boolean => moves.get(id) !== note;
    yield { table, actions, mayHandOver, isLaterMove, rows };
  }
}

/**
 * Rejects a checkpoint that is older than the region's notes about moves between regions. Without its note, a machine
 * that has moved away looks deleted, and one that has arrived looks newly created.
 */
async function checkMovesKnown({ name, reader }: LiveCluster, { manifest }: Past, undo: Undo): Promise<void> {
  // A forgotten move can only cause a wrong insert or delete, so an undo that merely updates rows is safe.
  if (undo.ignoresOldMoves || undo.actions.every((action) => action === "update")) return;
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
