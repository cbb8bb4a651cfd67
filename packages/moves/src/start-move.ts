/**
 * Plans the first two steps of moving a machine (an app's instance) between regions, say from iad to fra. Each step is
 * a transaction in one region, and records the move's progress in a note beside the machine's row.
 *
 * `from` and `to` hold the row and the note that each region has for the machine's id. `survey` covers all regions.
 */
import type { MoveNote } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";
import { hasRowWithUnexpiredNote, hasMoveNote, type PlaceWithNote } from "./lives.js";
import { firstNote, noteAboutSameMachine, step, commonStepFields, type StepPlan } from "./steps.js";
import type { Survey } from "./survey.js";

/**
 * The next step, or the region in which the id is taken. Two apps may each have a machine `m1`, but a region stores
 * only one row and one note per id.
 */
type StepOrObstacle = StepPlan | { readonly kind: "occupied"; readonly region: string };

/** Plans step 1, in which iad notes "leaving for fra". */
export function planLeaving(survey: Survey, from: MachineAt, to: MachineAt): StepOrObstacle {
  if (to.row !== undefined) return { kind: "occupied", region: to.region };
  // The move overwrites the note in both regions. A note is reserved if another app's `m1` still needs it.
  const reserved = [from, to].find((place) => survey.isNoteReservedForOtherApp(place, from.app));
  if (reserved !== undefined) return { kind: "occupied", region: reserved.region };
  const note = leavingNote(from, to.region, survey.nextMoveNumber);
  // The machine is still running in iad, so the step must succeed even if the worker updates the row meanwhile.
  const atSource = commonStepFields(from, from.app, { toleratesUpdates: true });
  return step({ ...atSource, kind: "leave", note });
}

/**
 * Builds the note "leaving for fra". An id can be reused, so each note identifies its machine by the time of that
 * machine's first move, in the field `life`.
 */
function leavingNote(from: MachineAt, destination: string, moveNumber: number): MoveNote {
  // If iad has an unexpired note about this row, the machine has moved before. The new note then copies `life`.
  const hasNoteOfEarlierMove = hasMoveNote(from) && hasRowWithUnexpiredNote(from);
  const firstMoveMs = from.note?.life; // Notes of earlier releases lack this field.
  if (hasNoteOfEarlierMove && firstMoveMs !== undefined)
    return noteAboutSameMachine(from, moveNumber, "leaving", destination);
  // Otherwise, this counts as the machine's first move, and `life` is the current time.
  return firstNote(from, moveNumber, "leaving", destination);
}

/** Plans step 2, in which fra creates the machine's row, and notes "here, from iad" under the same move number. */
export function planArrival(survey: Survey, from: PlaceWithNote, to: MachineAt): StepOrObstacle {
  if (to.row !== undefined || survey.isNoteReservedForOtherApp(to, from.app))
    return { kind: "occupied", region: to.region };
  // The note stays `open`, or unfinished, until iad has deleted the old row.
  const note = { ...noteAboutSameMachine(from, from.note.number, "here", from.region), open: true } as const;
  return step({ ...commonStepFields(to, from.app), kind: "arrive", row: from.row ?? {}, note });
}
