/**
 * Plans how to bring back a moved machine that its new region has lost, through a restore or with the disk of the only
 * agent that had it. For example, a machine moves from iad to fra, and fra is then restored to an earlier time. Neither
 * region has its row now, but iad's note about the move still says "gone to fra", and holds a copy of the row.
 *
 * `source` and `destination` hold the row and the note that iad and fra have for the machine's id.
 */
import type { MachineRow, MoveNote } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";
import { appOfNote, hasExpired, isRowOf, isSameApp, type NotedAt, hasUnfinishedNoteAbout } from "./lives.js";
import type { Settling } from "./settling.js";
import { followingNote, stepAt, step } from "./steps.js";
import type { Survey } from "./survey.js";

/**
 * Returns the step to perform at the destination, a conflict (`occupied`), or undefined if there is nothing to do.
 * `survey` has every region's response. The source's note must be the machine's latest.
 */
export function recoverArrival(survey: Survey, source: NotedAt): Settling | undefined {
  const { region, row: copy } = source.note;
  const destination = survey.at(region);
  // The arrival is lost if the destination has responded, but has no note of this move or of a later one.
  if (destination === undefined || !survey.isArrivalLost(source)) return undefined;
  // A note expires a week after its move. It then matters only if the destination still shows a move as unfinished.
  const isNoteExpired = hasExpired(source);
  if (isNoteExpired && !hasUnfinishedNoteAbout(destination, source)) return undefined;

  // The destination lacks the current row, so recreate it from the source's copy. Without a copy, the row cannot come
  // back, but restoring the note still lets the move finish.
  if (destination.row === undefined || hasOutdatedRow(destination, source)) {
    const hasUsableCopy = copy !== undefined && !isNoteExpired;
    return hasUsableCopy ? restoreRowAndNote(destination, source, copy) : restoreNoteOnly(destination, source);
  }
  // The destination has a row of the same app. The machine's worker has written it again, so it is newer than the copy.
  if (isSameApp(destination.app, appOfNote(source))) return restoreNoteOnly(destination, source);
  // Another app now uses the id, which is a conflict only if there is a copy to restore.
  return copy === undefined ? undefined : { kind: "occupied", region };
}

/** An `arrive` step writes a row and a note. `stepAt` makes the step fail if the destination has changed meanwhile. */
function restoreRowAndNote(destination: MachineAt, source: NotedAt, row: MachineRow): Settling {
  const copiedAtMs = destination.nowMs ?? 0;
  const note = { ...arrivalNote(source), copied: copiedAtMs };
  return step({ ...stepAt(destination, appOfNote(source)), kind: "arrive", row, note });
}

/** A `stay` step leaves the row as it is. With its note back, the arrival no longer counts as lost. */
function restoreNoteOnly(destination: MachineAt, source: NotedAt): Settling {
  return step({ ...stepAt(destination, appOfNote(source)), kind: "stay", note: arrivalNote(source) });
}

/** Rebuilds the lost note, "here, from iad". It stays `open` until a later step finishes the move. */
function arrivalNote(source: NotedAt): MoveNote {
  return { ...followingNote(source, source.note.number, "here", source.region), open: true };
}

/** Whether fra's row dates from before the move, and exists only because the restore has brought it back. */
function hasOutdatedRow(destination: MachineAt, source: NotedAt): boolean {
  // fra has lost this move. If the notes still identify its row as this machine, the row is from an earlier stay there.
  const isRowOfMovedMachine = isRowOf(destination, source);
  if (isRowOfMovedMachine) return true;
  // Otherwise, compare times. fra had no row when the machine arrived, so any row older than iad's note is outdated.
  const predatesMove = (destination.writtenMs ?? Infinity) < (source.notedMs ?? 0);
  return predatesMove && isSameApp(destination.app, appOfNote(source));
}
