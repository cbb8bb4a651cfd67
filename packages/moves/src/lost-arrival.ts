/**
 * Plans how to bring back a moved machine that its new region has lost in a restore or a disk failure. For example, a
 * machine moves from iad to fra, and fra is then restored to an earlier time. Neither region has the machine's row now,
 * but iad's note about the move still says "gone to fra", and holds a copy of the row.
 *
 * `source` holds iad's row and note for the machine's id, and `destination` holds fra's.
 */
import type { MachineRow, MoveNote } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";
import {
  appOfNote,
  hasNoteExpired,
  hasRowOfSameMachine,
  isSameApp,
  type PlaceWithNote,
  hasUnfinishedNoteAbout,
} from "./lives.js";
import type { SettlementPlan } from "./settling.js";
import { noteAboutSameMachine, commonStepFields, step } from "./steps.js";
import type { Survey } from "./survey.js";

/**
 * Returns the step to perform in fra, a conflict (`occupied`), or undefined if there is nothing to do. `survey` has
 * every region's response. iad's note must be the latest note about the machine.
 */
export function planArrivalRecovery(survey: Survey, source: PlaceWithNote): SettlementPlan | undefined {
  const { region, row: copy } = source.note;
  const destination = survey.at(region);
  // The arrival is lost if fra has responded, but has no note of this move or of a later move.
  if (destination === undefined || !survey.isArrivalLost(source)) return undefined;
  // iad's note expires after a week. Ignore an expired note, unless fra still has a move of this machine to finish.
  const isNoteExpired = hasNoteExpired(source);
  if (isNoteExpired && !hasUnfinishedNoteAbout(destination, source)) return undefined;

  // fra lacks the current row, so recreate the row from iad's copy. Without a usable copy, the row stays lost, but
  // restoring fra's note still lets the move finish.
  if (destination.row === undefined || hasOutdatedRow(destination, source)) {
    const hasUsableCopy = copy !== undefined && !isNoteExpired;
    return hasUsableCopy ? restoreRowAndNote(destination, source, copy) : restoreNoteOnly(destination, source);
  }
  // The machine's worker has already written the row again in fra. Keep that row, which is newer than the copy.
  if (isSameApp(destination.app, appOfNote(source))) return restoreNoteOnly(destination, source);
  // Another app's row has taken the id in fra. That row is in the way only if iad has a copy to restore.
  return copy === undefined ? undefined : { kind: "occupied", region };
}

/** Plans a step that writes the row and the note in fra. The step fails if fra's state has changed meanwhile. */
function restoreRowAndNote(destination: MachineAt, source: PlaceWithNote, row: MachineRow): SettlementPlan {
  // `copied` records that the row came from iad's copy, and so lacks any changes made after the move.
  const copiedAtMs = destination.nowMs ?? 0;
  const note = { ...arrivalNote(source), copied: copiedAtMs };
  return step({ ...commonStepFields(destination, appOfNote(source)), kind: "arrive", row, note });
}

/** Plans a step that writes only fra's note, so that the arrival no longer counts as lost. */
function restoreNoteOnly(destination: MachineAt, source: PlaceWithNote): SettlementPlan {
  return step({ ...commonStepFields(destination, appOfNote(source)), kind: "stay", note: arrivalNote(source) });
}

/** Rebuilds the lost note, "here, from iad". It stays `open` until a later step finishes the move. */
function arrivalNote(source: PlaceWithNote): MoveNote {
  return { ...noteAboutSameMachine(source, source.note.number, "here", source.region), open: true };
}

/** Whether fra's row dates from before the move, and exists only because the restore has brought it back. */
function hasOutdatedRow(destination: MachineAt, source: PlaceWithNote): boolean {
  // fra has no record of this move, so this move did not create fra's row. If the row belongs to the moved machine
  // nevertheless, the machine has run in fra before, and the row dates from that time.
  const isRowOfMovedMachine = hasRowOfSameMachine(destination, source);
  if (isRowOfMovedMachine) return true;
  // Otherwise, compare times. fra had no row when the machine arrived, so any row older than iad's note is outdated.
  const predatesMove = (destination.writtenMs ?? Infinity) < (source.notedMs ?? 0);
  return predatesMove && isSameApp(destination.app, appOfNote(source));
}
