/**
 * A machine moves from iad to fra in separate transactions ("steps"), and each region records its progress in a note
 * beside its row. Here, fra (`arrival`) already has the new row, and the note "here, from iad". This file plans the
 * step in which iad (`source`) notes "gone to fra".
 *
 * If fra still has its row, iad's note includes a backup of that row, in case a restore makes fra lose the machine.
 * Such a loss is recognised by fra's note being missing. A note that has merely expired would look the same, and the
 * machine could be recreated by mistake. So if fra's note would expire before the backup, both planners instead return
 * a step that prolongs fra's note. The caller performs that step, and then plans again.
 */
import type { MachineRow, MoveNote } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";
import { appOfNote, hasRowMatchingNote, isSameApp, type PlaceWithNote } from "./lives.js";
import { noteAboutSameMachine, step, commonStepFields, type StepPlan } from "./steps.js";

const WRITE_NOTE = "stay";
const WRITE_NOTE_AND_DELETE_ROW = "depart";

/** Plans the step for when iad still has the old row: iad writes its note, and deletes the row. */
export function planDeparture(arrival: PlaceWithNote, source: MachineAt): StepPlan {
  if (wouldArrivalNoteExpireFirst(arrival)) return planProlongingArrivalNote(arrival);
  const { app } = source;
  return step({ ...commonStepFields(source, app), kind: WRITE_NOTE_AND_DELETE_ROW, note: goneNote(arrival, app) });
}

/** Plans the step for when iad's old row is already deleted: iad only writes its note. fra's note names the app. */
export function planGoneNote(arrival: PlaceWithNote, source: MachineAt): StepPlan {
  if (wouldArrivalNoteExpireFirst(arrival)) return planProlongingArrivalNote(arrival);
  const app = appOfNote(arrival);
  return step({ ...commonStepFields(source, app), kind: WRITE_NOTE, note: goneNote(arrival, app) });
}

/**
 * Normally fra's note is still unfinished (`open`), and cannot expire. But a finished note expires after a week. If fra
 * finished on Monday, and iad writes the backup on Friday, the backup would outlast fra's note by four days.
 */
function wouldArrivalNoteExpireFirst(arrival: PlaceWithNote): boolean {
  const isExpiryRunning = arrival.note.open !== true;
  return isExpiryRunning && rowToBackUp(arrival) !== undefined;
}

/** Plans a step in fra that marks fra's note as unfinished again, so that the note cannot expire. */
function planProlongingArrivalNote(arrival: PlaceWithNote): StepPlan {
  return step({ ...commonStepFields(arrival, arrival.app), kind: WRITE_NOTE, note: { ...arrival.note, open: true } });
}

/** Builds iad's note "gone to fra", with the backup in `row`. */
function goneNote(arrival: PlaceWithNote, app: string | undefined): MoveNote {
  const moveNumber = arrival.note.number;
  const destination = arrival.region;
  const note = noteAboutSameMachine(arrival, moveNumber, "gone", destination);
  const row = rowToBackUp(arrival);
  // The note is about a machine of `app`, so it never includes a row of another app.
  return row !== undefined && isSameApp(app, arrival.app) ? { ...note, row } : note;
}

/** Returns fra's row. Undefined if the row has been deleted, or belongs to another machine with the same id. */
function rowToBackUp(arrival: PlaceWithNote): MachineRow | undefined {
  return hasRowMatchingNote(arrival) ? arrival.row : undefined;
}
