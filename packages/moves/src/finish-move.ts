/**
 * Plans the next step for a machine that has arrived in its new region. Regions share no transaction, so each records
 * its part of a move in a numbered note. Lookups use the row in the region to which the highest number points.
 *
 * All comments here assume a move from iad to fra, which normally finishes like this:
 *
 *                    iad                           fra
 *   now              old row, "leaving for fra"    new row, "here, from iad" (open, which means unfinished)
 *   after one step   "gone to fra"                 unchanged
 *   after two steps  unchanged                     new row, "here, from iad" (closed)
 *
 * A "place" is one region's row and note for the machine's id.
 */
import {
  hasHiddenNewMachine,
  isRivalMove,
  keepOldRow,
  overruleRivalMove,
  revealNewMachine,
} from "./arrival-conflicts.js";
import { lacksGoneNote, planGoneNote } from "./gone-note.js";
import { appOfNote, hasNotedRow as hasRowOfItsNote, isRowOf as hasRowOfSameMachine, type NotedAt } from "./lives.js";
import type { Settling } from "./settling.js";
import { step, stepAt } from "./steps.js";
import type { Survey } from "./survey.js";

/**
 * Returns the next step or an obstacle, or undefined if the move is finished. `survey` has the places of all regions
 * that answered. `arrival` is fra's place, which has the machine's latest note.
 */
export function finishMove(survey: Survey, arrival: NotedAt): Settling | undefined {
  const others = survey.places.filter((place) => place !== arrival);
  const oldRowPlace = others.find((place) => hasRowOfSameMachine(place, arrival));

  // If fra's row has been deleted, iad's may be the machine's only one, and must not be deleted too.
  if (oldRowPlace !== undefined && wasNewRowDeletedDuringMove(arrival)) return keepOldRow(survey, arrival, oldRowPlace);
  // If a concurrent move has taken the machine to a third region, fra must overrule it before any row is deleted.
  if (survey.notes.some((other) => isRivalMove(other, arrival))) return overruleRivalMove(survey, arrival);

  // The first step: iad notes "gone to fra", and deletes its old row if it still has one.
  if (oldRowPlace !== undefined) return planGoneNote(arrival, oldRowPlace, { deletesRow: true });
  const withoutGoneNote = others.find((place) => lacksGoneNote(survey, place, arrival));
  if (withoutGoneNote !== undefined) return planGoneNote(arrival, withoutGoneNote, { deletesRow: false });

  // If iad has reused the id, lookups mistake the new machine for the old row, until it gets a note of its own.
  const hidden = others.find((place) => hasHiddenNewMachine(place, arrival));
  if (hidden !== undefined) return revealNewMachine(survey, arrival, hidden);

  // The second step: fra closes the move.
  return closeMove(survey, arrival);
}

function wasNewRowDeletedDuringMove(arrival: NotedAt): boolean {
  // Notes from earlier releases lack the field `life`, and are not taken as proof that their move finished.
  const hasCurrentFormat = arrival.note.life !== undefined;
  const isFinished = hasCurrentFormat && arrival.note.open !== true;
  return !hasRowOfItsNote(arrival) && !isFinished;
}

function closeMove(survey: Survey, arrival: NotedAt): Settling | undefined {
  const { open, ...closedNote } = arrival.note;
  if (open !== true) return undefined;
  if (!survey.isWhole) return { kind: "unread" }; // A region that has not answered may still have an old row.
  // A `stay` step writes the note, and leaves the row as it is.
  return step({ ...stepAt(arrival, appOfNote(arrival)), kind: "stay", note: closedNote });
}
