/**
 * A machine moves from iad to fra in separate transactions ("steps"): fra creates a new row, and then iad deletes the
 * old row. This file handles three rare conflicts that can arise before the move finishes. Each is settled either by a
 * further step, or by a question for an operator.
 *
 * Each region keeps a note beside its row, such as "move 3: here, from iad" in fra. Lookups follow the note with the
 * highest number, so a step settles a conflict by writing a note with the next number. That is what
 * `planKeepingMachineAt(survey, noteToOverride, placeToKeep, fromRegion)` plans.
 *
 * `arrival` is always fra's row and note, and `survey` has those of all regions that answered.
 */
import { currentRegionOf, isUnfinishedArrival } from "@patina/endpoints";
import { firstRegionOf } from "./gone-note.js";
import type { MachineAt } from "./in-region.js";
import {
  appOfNote,
  hasRowMatchingNote,
  hasRowWithUnexpiredNote,
  hasMoveNote,
  isSameApp,
  isSameMachine,
  type PlaceWithNote,
} from "./lives.js";
import type { SettlementPlan } from "./settling.js";
import { firstNote, planKeepingMachineAt, step, commonStepFields } from "./steps.js";
import type { Survey } from "./survey.js";

// Conflict 1: fra's new row was deleted before the move had deleted iad's old row.

/** Plans to keep iad's row, which may now be the machine's only row. `source` is iad's row and note. */
export function keepOldRow(survey: Survey, arrival: PlaceWithNote, source: MachineAt): SettlementPlan {
  // This step overrides fra's note: iad notes "move 4: here, from fra", as if the machine had come back.
  const revival = planKeepingMachineAt(survey, arrival, source, arrival.region);
  // An earlier move into iad may be unfinished too. Both regions then have an unfinished note "here", and
  // lookups already return iad's row. The step changes nothing for clients, so no operator has to confirm it.
  const areBothMovesUnfinished = hasMoveNote(source) && isUnfinishedArrival(source) && isUnfinishedArrival(arrival);
  if (areBothMovesUnfinished) return revival;
  // Otherwise the step would return a deleted machine to lookups, so an operator must say whether it is still running.
  return { kind: "orphaned", region: source.region, home: arrival.region, revival: revival.step };
}

// Conflict 2: a concurrent move got the same number, and has taken the same machine to a third region.

/** Whether the note in `other` records such a rival move, as "move 3: here, from iad" in syd would. */
export function isRivalMove(other: PlaceWithNote, arrival: PlaceWithNote): boolean {
  if (other.note.number !== arrival.note.number || !isSameMachine(other, arrival)) return false;
  const hasArrived = other.note.state !== "leaving"; // The other states, "here" and "gone", follow an arrival.
  const rivalDestination = currentRegionOf(other);
  return hasArrived && rivalDestination !== arrival.region;
}

/** Makes fra win, by writing fra's note again as "move 4: here, from iad". */
export function overruleRivalMove(survey: Survey, arrival: PlaceWithNote): SettlementPlan {
  const placeToKeep = arrival;
  const sourceRegion = arrival.note.region;
  return planKeepingMachineAt(survey, arrival, placeToKeep, sourceRegion);
}

// Conflict 3: the machine was created in iad, and iad has since reused its id for a new machine of the same app.
// Lookups mistake the new machine's row for the moved machine's old row, and hide it.

/** Whether the region `place` has such a hidden row. A row is not hidden if it has an unexpired note of its own. */
export function hasHiddenNewMachine(place: MachineAt, arrival: PlaceWithNote): boolean {
  const hasReusedId = place.row !== undefined && isSameApp(place.app, appOfNote(arrival));
  return place.region === firstRegionOf(arrival) && hasReusedId && !hasRowWithUnexpiredNote(place);
}

/**
 * Gives the hidden machine a note of its own, so that lookups return it. If the moved machine still exists in fra, two
 * machines share the id, and an operator must choose between them instead.
 */
export function revealNewMachine(survey: Survey, arrival: PlaceWithNote, hidden: MachineAt): SettlementPlan {
  const movedMachineExists = hasRowMatchingNote(arrival); // fra still has the row that its note is about.
  if (movedMachineExists) return { kind: "ambiguous", regions: [hidden.region, arrival.region] };
  const fromRegion = hidden.region; // The new machine has never moved, so iad notes "here, from iad".
  const note = firstNote(hidden, survey.nextMoveNumber, "here", fromRegion);
  return step({ ...commonStepFields(hidden, hidden.app), kind: "stay", note }); // `stay` writes only the note.
}
