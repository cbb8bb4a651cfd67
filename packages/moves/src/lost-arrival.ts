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

/** The source's note must be the machine's latest. Returns undefined if there is nothing to do. */
export function recoverArrival(survey: Survey, source: NotedAt): Settling | undefined {
  const { region, row: copy } = source.note;
  const destination = survey.at(region);
  if (destination === undefined || !survey.isArrivalLost(source)) return undefined;
  // A note expires a week after its move. It then matters only if the destination still shows a move as unfinished.
  const isNoteExpired = hasExpired(source);
  if (isNoteExpired && !hasUnfinishedNoteAbout(destination, source)) return undefined;

  if (destination.row === undefined || hasOutdatedRow(destination, source)) {
    const hasUsableCopy = copy !== undefined && !isNoteExpired;
    return hasUsableCopy ? restoreRowAndNote(destination, source, copy) : restoreNoteOnly(destination, source);
  }
  // The machine's worker has written the row again, which is newer than the copy.
  if (isSameApp(destination.app, appOfNote(source))) return restoreNoteOnly(destination, source);
  // Another app now uses the id, which is a conflict only if there is a copy to restore.
  return copy === undefined ? undefined : { kind: "occupied", region };
}

function restoreRowAndNote(destination: MachineAt, source: NotedAt, row: MachineRow): Settling {
  const copiedAtMs = destination.nowMs ?? 0;
  const note = { ...arrivalNote(source), copied: copiedAtMs };
  return step({ ...stepAt(destination, appOfNote(source)), kind: "arrive", row, note });
}

/** Leaves the row as it is. With its note back, the arrival no longer counts as lost. */
function restoreNoteOnly(destination: MachineAt, source: NotedAt): Settling {
  return step({ ...stepAt(destination, appOfNote(source)), kind: "stay", note: arrivalNote(source) });
}

/** Rebuilds the lost note, "here, from iad". It stays `open` until a later step finishes the move. */
function arrivalNote(source: NotedAt): MoveNote {
  return { ...followingNote(source, source.note.number, "here", source.region), open: true };
}

function hasOutdatedRow(destination: MachineAt, source: NotedAt): boolean {
  const isFromMachinesEarlierStay = isRowOf(destination, source);
  if (isFromMachinesEarlierStay) return true;
  // The region had no row when the machine arrived, so one from before then has returned with the restore.
  const predatesMove = (destination.writtenMs ?? Infinity) < (source.notedMs ?? 0);
  return predatesMove && isSameApp(destination.app, appOfNote(source));
}
