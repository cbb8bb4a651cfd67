/**
 * Resolves the rare conflicts that keep a machine's move from finishing. Each region records its part of a move in a
 * numbered note, and lookups use the row in the region to which the highest number points.
 *
 * The comments assume a move from iad to fra. A "place" is one region's row and note for the machine's id. `arrival` is
 * fra's place, and `survey` has the places of all regions that answered.
 */
import { homeOf, isOpenHere } from "@patina/endpoints";
import { firstRegionOf } from "./gone-note.js";
import type { MachineAt } from "./in-region.js";
import {
  appOfNote,
  hasNotedRow,
  hasUnexpiredNotedRow,
  isNoted,
  isSameApp,
  isSameMachine,
  type NotedAt,
} from "./lives.js";
import type { Settling } from "./settling.js";
import { firstNote, keepMachineAt, step, stepAt } from "./steps.js";
import type { Survey } from "./survey.js";

/** fra's row has been deleted, so iad's old row may be the machine's only one, and must not be deleted too. */
export function keepOldRow(survey: Survey, arrival: NotedAt, oldRowPlace: MachineAt): Settling {
  // In this step, iad notes "here, from fra" with a higher number, as if the machine had come back.
  const revival = keepMachineAt(survey, arrival, oldRowPlace, arrival.region);
  // The machine may have come to iad in an earlier move. If both are unfinished, lookups already return iad's row.
  const areBothMovesUnfinished = isNoted(oldRowPlace) && isOpenHere(oldRowPlace) && isOpenHere(arrival);
  if (areBothMovesUnfinished) return revival;
  // Otherwise an operator must say whether the machine is still running.
  return { kind: "orphaned", region: oldRowPlace.region, home: arrival.region, revival: revival.step };
}

/** Whether a concurrent move got the same number, and has taken the same machine to a region other than fra. */
export function isRivalMove(other: NotedAt, arrival: NotedAt): boolean {
  if (other.note.number !== arrival.note.number || !isSameMachine(other, arrival)) return false;
  const hasArrived = other.note.state !== "leaving";
  const rivalDestination = homeOf(other);
  return hasArrived && rivalDestination !== arrival.region;
}

/** fra wins by writing its note again with a higher number. */
export function overruleRivalMove(survey: Survey, arrival: NotedAt): Settling {
  const placeToKeep = arrival;
  const sourceRegion = arrival.note.region;
  return keepMachineAt(survey, arrival, placeToKeep, sourceRegion);
}

/**
 * Whether the region in which the moved machine was created has reused its id. Unless the new machine has a note of its
 * own, lookups mistake it for the moved machine's old row, and leave it out.
 */
export function hasHiddenNewMachine(place: MachineAt, arrival: NotedAt): boolean {
  const hasReusedId = place.row !== undefined && isSameApp(place.app, appOfNote(arrival));
  return place.region === firstRegionOf(arrival) && hasReusedId && !hasUnexpiredNotedRow(place);
}

/** Gives the new machine a note of its own. If the moved machine still exists, an operator must choose between them. */
export function revealNewMachine(survey: Survey, arrival: NotedAt, hidden: MachineAt): Settling {
  const movedMachineExists = hasNotedRow(arrival);
  if (movedMachineExists) return { kind: "ambiguous", regions: [hidden.region, arrival.region] };
  const fromRegion = hidden.region; // The new machine has never moved, so iad notes "here, from iad".
  const note = firstNote(hidden, survey.nextNumber, "here", fromRegion);
  return step({ ...stepAt(hidden, hidden.app), kind: "stay", note }); // `stay` writes only the note.
}
