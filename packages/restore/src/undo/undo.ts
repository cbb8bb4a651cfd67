/**
 * Implements `patina region undo`, which reverts rows of a running region to their state in a checkpoint. It restores
 * the checkpoint on the workstation, finds the rows that differ, and has `rewrite` write their old values back. Unlike
 * a restore, it uses ordinary writes, so no database is replaced, and it can be limited to some tables or rows.
 *
 * For example, an undo to 10:00 that starts at 10:30 reverts the rows whose timestamps (`Hlc`) lie between those times.
 */
import { type Bounds, endOfMs } from "@patina/backup";
import { AppError, type Hlc, hlcToMs } from "@patina/base";
import { type Damaged, withManifestCache, type Manifest, readManifest } from "@patina/checkpoint";
import { agentsOf, type Fleet } from "@patina/operator";
import { openFleetStore } from "../procedures/fleet-store.ts";
import { assertTimeNotInFuture } from "../procedures/future-timestamps.ts";
import type { Difference } from "../rewrite/difference.ts";
import { type LiveCluster, openLiveCluster } from "../rewrite/live-cluster.ts";
import { rewrite } from "../rewrite/rewrite.ts";
import { openCheckpointDatabase, type Past } from "./past.ts";
import { UnfinishedUndo } from "./unfinished.ts";
import { type UndoOptions, wantedTables } from "./wanted-tables.ts";

export interface Undo extends UndoOptions {
  readonly fleet: Fleet;
  readonly region: string;
  /** A time in ISO 8601, a checkpoint id, or `latest`. */
  readonly to: string;
  /** Writes made after this time are kept. It defaults to the start of the command. */
  readonly untilMs: number | undefined;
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

/** Runs the undo, and reports what it has changed. If it throws, no row has been written. */
export async function undoRegion(undo: Undo): Promise<Undone> {
  const { fleet, region, to, untilMs, mayWrite, say } = undo;
  // Called only because it throws unless this is a region. The global tier's derived rows cannot be undone.
  agentsOf(fleet, region);
  const cluster = await openLiveCluster(fleet, region);
  const objects = withManifestCache(await openFleetStore(fleet, region), region);
  await assertTimeNotInFuture(objects, to);
  const { id } = await readManifest(objects, region, to);

  // Say that the first attempt starts at 10:30 and is interrupted. A second attempt at 10:40 must not revert the writes
  // made in between. The first attempt therefore saves its start time on the workstation, keyed by its arguments.
  const undoArguments = [region, cluster.generation, id, undo.tables, undo.where, undo.actions, untilMs];
  const unfinished = new UnfinishedUndo(undo.notesDir, undoArguments, say);
  const isFirstAttempt = unfinished.began === undefined;
  const firstAttemptStart = unfinished.began ?? cluster.began; // `cluster.began` is when this attempt started.
  const until = lastTimestampToRevert(firstAttemptStart, untilMs);
  if (isFirstAttempt && mayWrite) unfinished.saveStartTime(firstAttemptStart);
  if (!isFirstAttempt)
    say(`continuing an unfinished undo: writes after ${formatTime(until)} stay, unless you give another --until`);

  let past: Past | undefined;
  // This initial value applies if the code below throws, which it does only before writing. A first attempt then leaves
  // nothing to resume, but a later attempt must keep the saved start time.
  let needsResuming = !isFirstAttempt;
  try {
    say(`reading checkpoint ${id}`);
    past = await openCheckpointDatabase({ objects, cluster: region, which: to, onDamaged: refuseDamaged });
    const { manifest } = past;
    const bounds = { until, earlier: writesToKeepBefore(to, manifest, cluster) };
    const difference = await rewrite(cluster, wantedTables(cluster, past, undo, bounds), undo);
    needsResuming = difference.unwritten !== 0;
    const takenAt = new Date(manifest.takenAtMs).toISOString();
    return { region, checkpoint: manifest.id, takenAt, until: formatTime(until), written: mayWrite, ...difference };
  } finally {
    past?.db.close();
    if (mayWrite && !needsResuming) unfinished.forget();
  }
}

/** Returns the start of the first attempt, or the time given with `--until` if that is earlier. */
function lastTimestampToRevert(firstAttemptStart: Hlc, untilMs: number | undefined): Hlc {
  if (untilMs === undefined) return firstAttemptStart;
  const requested = endOfMs(untilMs);
  return requested < firstAttemptStart ? requested : firstAttemptStart;
}

/** An undo never falls back to an older checkpoint, because that would revert more than the operator asked for. */
function refuseDamaged({ checkpoint, reason }: Damaged): never {
  throw new AppError("checkpoint-damaged", `${checkpoint} is damaged: ${reason}`, {
    hint: "Nothing was changed. Name an earlier one: `patina checkpoint list`.",
  });
}

function formatTime(hlc: Hlc): string {
  return new Date(hlcToMs(hlc)).toISOString();
}

/**
 * Returns the range of timestamps before `to` that the undo must keep. An undo to 10:00 may use a checkpoint from
 * 09:58. That checkpoint lacks a write from 09:59, but the write must stay. Undefined if `to` is not a time.
 */
function writesToKeepBefore(to: string, { id, generation, hlc }: Manifest, cluster: LiveCluster): Bounds["earlier"] {
  if (to === id || to === "latest") return undefined;
  const upTo = endOfMs(Date.parse(to) - 1);
  const wasRestoredSince = generation !== cluster.generation;
  if (!wasRestoredSince) return { after: 0n, upTo }; // Normally, keep every row that is dated before 10:00.
  // After a restore, an old timestamp does not show that a row is unchanged: a rollback at 10:15 may have reset the row
  // to its version of 09:00. The undo must revert that too, so it keeps only the rows dated between the checkpoint's
  // highest timestamp (`hlc`, 09:58) and 10:00.
  return { after: BigInt(hlc), upTo };
}
