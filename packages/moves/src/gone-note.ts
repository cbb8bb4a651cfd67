/**
 * Leaves a forwarding note in a region from which a machine has moved away. After a move from iad to fra, the old
 * worker or a delayed move could create the machine's row in iad again. The note "gone to fra" prevents that. It also
 * has a copy of the new row, from which fra can recover the machine if a restore loses it.
 *
 * `place` is the row and the note that the old region (iad) has for the machine's id, and `arrival` is the same for the
 * new region (fra). Both notes of one move have the same number, and a later move has a higher one.
 */
import { originOf } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";
import {
  appOfNote,
  hasExpired,
  hasNotedRow as hasRowOfItsNote,
  hasUnfinishedNoteAbout,
  isNoted as hasNote,
  isSameApp,
  type NotedAt,
  visibleNoteAt,
} from "./lives.js";
import { followingNote, step, stepAt, type Stepping } from "./steps.js";
import type { Survey } from "./survey.js";

/** Whether a region that no longer has the machine's row has yet to note that the machine is gone. */
export function lacksGoneNote(survey: Survey, place: MachineAt, arrival: NotedAt): boolean {
  if (hasUnfinishedNoteAbout(place, arrival)) return true;

  const app = appOfNote(arrival);
  const hasAppReusedId = place.row !== undefined && isSameApp(place.app, app);
  if (hasAppReusedId || hasExpired(arrival)) return false;
  // A region has only one note per id, which another machine may be using.
  const isExistingNoteNeeded = hasRowOfItsNote(place) || survey.isReserved(place, app);
  if (isExistingNoteNeeded) return false;

  // Only two regions need the note: the source of the last move, and the machine's first region.
  const { region: sourceRegion, number: moveNumber } = arrival.note;
  if (place.region === sourceRegion) return (place.note?.number ?? 0) < moveNumber;
  const hasValidNote = hasNote(place) && !hasExpired(place);
  return place.region === firstRegionOf(arrival) && !hasValidNote;
}

/** The region in which the machine was created. Undefined from a week after its first move, to free the id there. */
export function firstRegionOf(arrival: NotedAt): string | undefined {
  const note = visibleNoteAt(arrival);
  return note && originOf({ region: arrival.region, note });
}

/** Plans the next step towards the note in `place`. With `deletesRow`, the old row is deleted along with writing it. */
export function planGoneNote(arrival: NotedAt, place: MachineAt, { deletesRow }: { deletesRow: boolean }): Stepping {
  const newRow = hasRowOfItsNote(arrival) ? arrival.row : undefined;
  const isMoveClosed = arrival.note.open !== true;
  if (newRow !== undefined && isMoveClosed) return planReopening(arrival);

  const app = deletesRow ? place.app : appOfNote(arrival);
  const goneNote = followingNote(arrival, arrival.note.number, "gone", arrival.region);
  const includesCopy = newRow !== undefined && isSameApp(app, arrival.app);
  const note = includesCopy ? { ...goneNote, row: newRow } : goneNote;
  const kind = deletesRow ? "depart" : "stay";
  return step({ ...stepAt(place, app), kind, note });
}

/**
 * Makes fra's note outlast the copy that iad is about to get. If iad had a copy while fra had no note, fra would seem
 * to have lost the machine. A note expires a week after it is closed, so reopening it starts that week again.
 */
function planReopening(arrival: NotedAt): Stepping {
  return step({ ...stepAt(arrival, arrival.app), kind: "stay", note: { ...arrival.note, open: true } });
}
