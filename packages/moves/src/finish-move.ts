/**
 * Plans the next step for a machine that has arrived in its new region. Regions share no transaction, so each records
 * its part of a move in a note beside the machine's row. All comments here assume a move from iad to fra. Both regions
 * now have a row, and two steps normally remain:
 *
 * 1. iad deletes its old row, and notes "gone to fra".
 * 2. fra closes the move, by removing the flag `open` from its note "here, from iad".
 */
import {
  hasHiddenNewMachine,
  isRivalMove,
  keepOldRow,
  overruleRivalMove,
  revealNewMachine,
} from "./arrival-conflicts.js";
import { planDeparture, planGoneNote } from "./departure-steps.js";
import { lacksGoneNote } from "./gone-note.js";
import type { MachineAt } from "./in-region.js";
import { appOfNote, hasRowMatchingNote, hasRowOfSameMachine, type PlaceWithNote } from "./lives.js";
import type { SettlementPlan } from "./settling.js";
import { step, commonStepFields } from "./steps.js";
import type { Survey } from "./survey.js";

/**
 * Returns the next step or an obstacle, or undefined if the move is finished. `survey.places` has the row and the note
 * of every region that responded, and `survey.notes` only the entries with a note. `arrival` is fra's entry.
 */
export function finishMove(survey: Survey, arrival: PlaceWithNote): SettlementPlan | undefined {
  const otherRegions = survey.places.filter((place) => place !== arrival);
  // iad has the old row until step 1. The row of another machine that merely has the same id does not count.
  const regionWithOldRow = otherRegions.find((place) => hasRowOfSameMachine(place, arrival));

  // Conflict: someone has deleted fra's row during the move. Step 1 could now delete the machine's only remaining row.
  if (regionWithOldRow !== undefined && wasNewRowDeletedEarly(arrival))
    return keepOldRow(survey, arrival, regionWithOldRow);
  // Conflict: a concurrent move has also taken the machine to syd. Lookups follow the latest note, so fra writes a
  // newer note to make its own row win.
  const hasAlsoMovedElsewhere = survey.notes.some((other) => isRivalMove(other, arrival));
  if (hasAlsoMovedElsewhere) return overruleRivalMove(survey, arrival);

  // The normal case: plan step 1 if iad still has the old row, and otherwise step 2.
  if (regionWithOldRow !== undefined) return planDeparture(arrival, regionWithOldRow);
  return addMissingNote(survey, arrival, otherRegions) ?? closeMove(survey, arrival);
}

/** Whether fra's row has been deleted while the move counts as unfinished. */
function wasNewRowDeletedEarly(arrival: PlaceWithNote): boolean {
  const hasNewRow = hasRowMatchingNote(arrival);
  if (hasNewRow) return false;
  // A move that an earlier release recorded always counts as unfinished. Only such notes lack the field `life`.
  const isFromEarlierRelease = arrival.note.life === undefined;
  return arrival.note.open === true || isFromEarlierRelease;
}

/** Plans a note that iad needs before step 2. Returns undefined in the normal case, in which no note is missing. */
function addMissingNote(
  survey: Survey,
  arrival: PlaceWithNote,
  otherRegions: readonly MachineAt[],
): SettlementPlan | undefined {
  // If iad's row has disappeared without step 1, iad must still note "gone to fra".
  const withoutGoneNote = otherRegions.find((place) => lacksGoneNote(survey, place, arrival));
  if (withoutGoneNote !== undefined) return planGoneNote(arrival, withoutGoneNote);

  // If iad has given the id to a new machine, lookups mistake that machine's row for the old row, and hide it. The new
  // machine needs a note of its own.
  const withReusedId = otherRegions.find((place) => hasHiddenNewMachine(place, arrival));
  if (withReusedId !== undefined) return revealNewMachine(survey, arrival, withReusedId);
  return undefined;
}

/** Plans step 2. Returns undefined if the move is already closed. */
function closeMove(survey: Survey, arrival: PlaceWithNote): SettlementPlan | undefined {
  const { open, ...closedNote } = arrival.note;
  if (open !== true) return undefined;
  if (!survey.isWhole) return { kind: "unread" }; // A region that has not responded may still have an old row.
  // `commonStepFields` addresses the step to fra. The kind `stay` writes the note, and leaves the row as it is.
  return step({ ...commonStepFields(arrival, appOfNote(arrival)), kind: "stay", note: closedNote });
}
