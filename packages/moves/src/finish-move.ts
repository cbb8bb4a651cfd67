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
import { appOfNote, hasNotedRow, isRowOf, type NotedAt } from "./lives.js";
import type { Settling } from "./settling.js";
import { step, stepAt } from "./steps.js";
import type { Survey } from "./survey.js";

/**
 * Returns the next step or an obstacle, or undefined if the move is finished. `arrival` is fra's row and note.
 * `survey.places` has such an entry for each region that answered, and `survey.notes` only the entries with a note.
 */
export function finishMove(survey: Survey, arrival: NotedAt): Settling | undefined {
  const otherRegions = survey.places.filter((place) => place !== arrival);
  // Until step 1, this finds iad. `isRowOf` matches a row of the moved machine, but not of another with the same id.
  const regionWithOldRow = otherRegions.find((place) => isRowOf(place, arrival));

  // Conflict: someone has deleted fra's row during the move. The row in iad may be the only one left, so it stays.
  if (regionWithOldRow !== undefined && wasNewRowDeletedEarly(arrival))
    return keepOldRow(survey, arrival, regionWithOldRow);
  // Conflict: a concurrent move has also taken the machine to syd. A newer note in fra makes fra's row win.
  const hasAlsoMovedElsewhere = survey.notes.some((other) => isRivalMove(other, arrival));
  if (hasAlsoMovedElsewhere) return overruleRivalMove(survey, arrival);

  // Without a conflict, step 1 is next while iad still has its row, and step 2 after that.
  if (regionWithOldRow !== undefined) return planDeparture(arrival, regionWithOldRow);
  return addMissingNote(survey, arrival, otherRegions) ?? closeMove(survey, arrival);
}

/** Whether fra's row is gone, although the move is not known to have finished. */
function wasNewRowDeletedEarly(arrival: NotedAt): boolean {
  const hasNewRow = hasNotedRow(arrival);
  if (hasNewRow) return false;
  // Notes from earlier releases, which lack the field `life`, always count as unfinished here.
  const isFromEarlierRelease = arrival.note.life === undefined;
  return arrival.note.open === true || isFromEarlierRelease;
}

/** In two rare cases, iad needs another note before step 2. Otherwise this returns undefined. */
function addMissingNote(survey: Survey, arrival: NotedAt, otherRegions: readonly MachineAt[]): Settling | undefined {
  // If iad's row has disappeared without step 1, iad must still note "gone to fra".
  const withoutGoneNote = otherRegions.find((place) => lacksGoneNote(survey, place, arrival));
  if (withoutGoneNote !== undefined) return planGoneNote(arrival, withoutGoneNote);

  // If iad has reused the id, lookups mistake the new machine for the old row, until it gets a note of its own.
  const withReusedId = otherRegions.find((place) => hasHiddenNewMachine(place, arrival));
  if (withReusedId !== undefined) return revealNewMachine(survey, arrival, withReusedId);
  return undefined;
}

/** Step 2. */
function closeMove(survey: Survey, arrival: NotedAt): Settling | undefined {
  const { open, ...closedNote } = arrival.note;
  if (open !== true) return undefined;
  if (!survey.isWhole) return { kind: "unread" }; // A region that has not answered may still have an old row.
  // `stepAt` addresses the step to fra. The kind `stay` writes the note, and leaves the row as it is.
  return step({ ...stepAt(arrival, appOfNote(arrival)), kind: "stay", note: closedNote });
}
