/**
 * Leaves a forwarding note in a region from which a machine has moved away. After a move from iad to fra, the old
 * worker or a delayed move could create the machine's row in iad again. The note "gone to fra" prevents that.
 *
 * A region has at most one row and one note for a machine id. `oldRegion` is that pair in iad, and `newRegion` is the
 * pair in fra, whose note says "here, from iad". A note is `open` during its move, and expires a week afterwards.
 */
import { originOf } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";
import {
  appOfNote,
  hasExpired,
  hasNotedRow as isNoteAboutCurrentRow,
  hasUnfinishedNoteAbout,
  isNoted as hasNote,
  isSameApp,
  type NotedAt,
  visibleNoteAt,
} from "./lives.js";
import { followingNote, step, stepAt, type Stepping } from "./steps.js";
import type { Survey } from "./survey.js";

/** Whether a region that no longer has the machine's row has yet to note that the machine is gone. */
export function lacksGoneNote(survey: Survey, oldRegion: MachineAt, newRegion: NotedAt): boolean {
  // A note that shows this machine's move as still under way must always be replaced.
  if (hasUnfinishedNoteAbout(oldRegion, newRegion)) return true;

  if (hasExpired(newRegion)) return false;
  if (isIdUsedByAnotherMachine(survey, oldRegion, appOfNote(newRegion))) return false;

  // Only two regions need the note: the source of the last move, and the machine's first region.
  const { region: sourceRegion, number: moveNumber } = newRegion.note;
  // Moves are numbered in order, so a lower number means that the source has not recorded this move.
  if (oldRegion.region === sourceRegion) return (oldRegion.note?.number ?? 0) < moveNumber;
  const hasValidNote = hasNote(oldRegion) && !hasExpired(oldRegion);
  return oldRegion.region === firstRegionOf(newRegion) && !hasValidNote;
}

/** The region's only note for the id must be left to another machine that runs there, or that another app has moved. */
function isIdUsedByAnotherMachine(allRegions: Survey, oldRegion: MachineAt, app: string | undefined): boolean {
  const hasAppReusedId = oldRegion.row !== undefined && isSameApp(oldRegion.app, app);
  return hasAppReusedId || isNoteAboutCurrentRow(oldRegion) || allRegions.isReserved(oldRegion, app);
}

/** The region in which the machine was created. Undefined from a week after its first move, to free the id there. */
export function firstRegionOf(newRegion: NotedAt): string | undefined {
  const note = visibleNoteAt(newRegion);
  return note && originOf({ region: newRegion.region, note });
}

/** Plans the next transaction towards the note. A `stay` only writes a note, and a `depart` also deletes the row. */
export function planGoneNote(
  newRegion: NotedAt,
  oldRegion: MachineAt,
  { deletesRow }: { deletesRow: boolean },
): Stepping {
  // iad's note gets a copy of the new row, from which fra can recover the machine if a restore loses it.
  const newRow = isNoteAboutCurrentRow(newRegion) ? newRegion.row : undefined;
  // If fra's note expired before that copy, fra would seem to have lost the machine. Its expiry is postponed first.
  const isMoveClosed = newRegion.note.open !== true;
  if (newRow !== undefined && isMoveClosed) return planPostponedExpiry(newRegion);

  const app = deletesRow ? oldRegion.app : appOfNote(newRegion);
  // The note says "gone to fra", and repeats the machine's identity and the move's number from fra's note.
  const goneNote = followingNote(newRegion, newRegion.note.number, "gone", newRegion.region);
  const includesCopy = newRow !== undefined && isSameApp(app, newRegion.app);
  const note = includesCopy ? { ...goneNote, row: newRow } : goneNote;
  const kind = deletesRow ? "depart" : "stay";
  return step({ ...stepAt(oldRegion, app), kind, note });
}

/** Reopens the new region's note, so that its week until expiry starts again. */
function planPostponedExpiry(newRegion: NotedAt): Stepping {
  return step({ ...stepAt(newRegion, newRegion.app), kind: "stay", note: { ...newRegion.note, open: true } });
}
