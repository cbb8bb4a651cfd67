/**
 * Plans the transaction (a "step") in which a machine's old region records that the machine has moved away. Each region
 * keeps a note about the move beside its row. The comments here assume a move from iad to fra:
 *
 * - `arrival` is what fra has: the new row, and the note "here, from iad".
 * - `source` is what iad has. The planned step gives it the note "gone to fra".
 *
 * iad's note includes a backup of the new row. If fra loses its row and note in a restore, the machine is recreated
 * from that backup. fra's note must therefore outlive the backup, or its expiry would look like such a loss. If it
 * would not, both planners first return a step that prolongs fra's note, and are called again once that has run.
 */
import type { MachineRow, MoveNote } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";
import { appOfNote, hasNotedRow, isSameApp, type NotedAt } from "./lives.js";
import { followingNote as noteAboutSameMachine, step, stepAt, type Stepping } from "./steps.js";

const WRITE_NOTE = "stay";
const WRITE_NOTE_AND_DELETE_ROW = "depart";

/** Plans the step if iad still has the machine's old row. */
export function planDeparture(arrival: NotedAt, source: MachineAt): Stepping {
  if (wouldArrivalNoteExpireFirst(arrival)) return planProlongingArrivalNote(arrival);
  const { app } = source;
  return step({ ...stepAt(source, app), kind: WRITE_NOTE_AND_DELETE_ROW, note: goneNote(arrival, app) });
}

/** Plans the step if iad no longer has the row. The app's name then has to come from fra's note. */
export function planGoneNote(arrival: NotedAt, source: MachineAt): Stepping {
  if (wouldArrivalNoteExpireFirst(arrival)) return planProlongingArrivalNote(arrival);
  const app = appOfNote(arrival);
  return step({ ...stepAt(source, app), kind: WRITE_NOTE, note: goneNote(arrival, app) });
}

/**
 * Normally, fra's note is still marked as unfinished (`open`) at this point, and so cannot expire. But a finished note
 * expires after a week. If fra finished on Monday, a backup that iad writes on Friday would last four days longer.
 */
function wouldArrivalNoteExpireFirst(arrival: NotedAt): boolean {
  const isExpiryRunning = arrival.note.open !== true;
  return isExpiryRunning && rowToBackUp(arrival) !== undefined;
}

/** Plans a step in fra, which marks its note as unfinished again, and so stops it from expiring. */
function planProlongingArrivalNote(arrival: NotedAt): Stepping {
  return step({ ...stepAt(arrival, arrival.app), kind: WRITE_NOTE, note: { ...arrival.note, open: true } });
}

function goneNote(arrival: NotedAt, app: string | undefined): MoveNote {
  const moveNumber = arrival.note.number;
  const destination = arrival.region;
  const note = noteAboutSameMachine(arrival, moveNumber, "gone", destination);
  const row = rowToBackUp(arrival);
  // The note is about a machine of `app`, so it never includes a row of another app.
  return row !== undefined && isSameApp(app, arrival.app) ? { ...note, row } : note;
}

/** Undefined if fra's row has been deleted, or belongs to another machine with the same id. */
function rowToBackUp(arrival: NotedAt): MachineRow | undefined {
  return hasNotedRow(arrival) ? arrival.row : undefined;
}
