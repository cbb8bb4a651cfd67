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
import { homeOf, isOpenHere as isOpenArrival, type MoveNote } from "@patina/endpoints";
import { firstRegionOf, lacksGoneNote, planGoneNote } from "./gone-note.js";
import type { MachineAt } from "./in-region.js";
import {
  appOfNote,
  hasNotedRow as hasRowOfItsNote,
  hasUnexpiredNotedRow as hasRowOfItsUnexpiredNote,
  isNoted as hasNote,
  isRowOf as hasRowOfSameMachine,
  isSameApp,
  isSameMachine,
  type NotedAt,
} from "./lives.js";
import type { Settling } from "./settling.js";
import { firstNote, keepMachineAt, step, stepAt } from "./steps.js";
import type { Survey } from "./survey.js";

/**
 * Returns the next step or an obstacle, or undefined if the move is finished. `survey` has the places of all regions
 * that answered. `arrival` is fra's place, which has the machine's latest note.
 */
export function finishMove(survey: Survey, arrival: NotedAt): Settling | undefined {
  const others = survey.places.filter((place) => place !== arrival);
  const oldRowPlace = others.find((place) => hasRowOfSameMachine(place, arrival));

  // Two kinds of conflict must be resolved before any row is deleted.
  if (oldRowPlace !== undefined && wasNewRowDeletedDuringMove(arrival)) return keepOldRow(survey, arrival, oldRowPlace);
  if (survey.notes.some((other) => isRivalMove(other, arrival))) return overruleRivalMove(survey, arrival);

  // The first step: iad notes "gone to fra", and deletes its old row if it still has one.
  if (oldRowPlace !== undefined) return planGoneNote(arrival, oldRowPlace, { deletesRow: true });
  const withoutGoneNote = others.find((place) => lacksGoneNote(survey, place, arrival));
  if (withoutGoneNote !== undefined) return planGoneNote(arrival, withoutGoneNote, { deletesRow: false });

  // The second step: fra closes the move, unless a new machine that reuses the id needs a note first.
  const hidden = others.find((place) => hasHiddenNewMachine(place, arrival));
  if (hidden !== undefined) return revealNewMachine(survey, arrival, hidden);
  return closeMove(survey, arrival);
}

function wasNewRowDeletedDuringMove(arrival: NotedAt): boolean {
  // Notes from earlier releases lack the field `life`, and are not taken as proof that their move finished.
  const isFromEarlierRelease = arrival.note.life === undefined;
  const isFinished = !isFromEarlierRelease && arrival.note.open !== true;
  return !hasRowOfItsNote(arrival) && !isFinished;
}

/** fra's row has been deleted, so iad's old row may be the machine's only one, and must not be deleted too. */
function keepOldRow(survey: Survey, arrival: NotedAt, oldRowPlace: MachineAt): Settling {
  // In this step, iad notes "here, from fra" with a higher number, as if the machine had come back.
  const revival = keepMachineAt(survey, arrival, oldRowPlace, arrival.region);
  // The machine may have come to iad in an earlier move. If both moves are open, lookups already return iad's row.
  const isOldRowListed = hasNote(oldRowPlace) && isOpenArrival(oldRowPlace) && isOpenArrival(arrival);
  if (isOldRowListed) return revival;
  // Otherwise an operator must say whether the machine is still running.
  return { kind: "orphaned", region: oldRowPlace.region, home: arrival.region, revival: revival.step };
}

/** Whether a concurrent move got the same number, and has taken the same machine to a region other than fra. */
function isRivalMove(other: NotedAt, arrival: NotedAt): boolean {
  if (other.note.number !== arrival.note.number || !isSameMachine(other, arrival)) return false;
  const hasArrived = other.note.state !== "leaving";
  const rivalDestination = homeOf(other);
  return hasArrived && rivalDestination !== arrival.region;
}

/** fra wins by writing its note again with a higher number. */
function overruleRivalMove(survey: Survey, arrival: NotedAt): Settling {
  const placeToKeep = arrival;
  const sourceRegion = arrival.note.region;
  return keepMachineAt(survey, arrival, placeToKeep, sourceRegion);
}

/**
 * Whether the region in which the moved machine was created has reused its id. Unless the new machine has a note of its
 * own, lookups mistake it for the moved machine's old row, and leave it out.
 */
function hasHiddenNewMachine(place: MachineAt, arrival: NotedAt): boolean {
  const hasReusedId = place.row !== undefined && isSameApp(place.app, appOfNote(arrival));
  return place.region === firstRegionOf(arrival) && hasReusedId && !hasRowOfItsUnexpiredNote(place);
}

/** Gives the new machine a note of its own. If the moved machine still exists, an operator must choose between them. */
function revealNewMachine(survey: Survey, arrival: NotedAt, hidden: MachineAt): Settling {
  if (hasRowOfItsNote(arrival)) return { kind: "ambiguous", regions: [hidden.region, arrival.region] };
  const fromRegion = hidden.region; // The new machine has never moved, so iad notes "here, from iad".
  const note = firstNote(hidden, survey.nextNumber, "here", fromRegion);
  return planNoteOnly(hidden, hidden.app, note);
}

function closeMove(survey: Survey, arrival: NotedAt): Settling | undefined {
  const { open, ...closedNote } = arrival.note;
  if (open !== true) return undefined;
  if (!survey.isWhole) return { kind: "unread" }; // A region that has not answered may still have an old row.
  return planNoteOnly(arrival, appOfNote(arrival), closedNote);
}

/** Plans a step that writes the place's note, and leaves its row as it is. */
function planNoteOnly(place: MachineAt, app: string | undefined, note: MoveNote): Settling {
  return step({ ...stepAt(place, app), kind: "stay", note });
}
