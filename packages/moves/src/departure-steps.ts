/**
 * Plans the transaction (a "step") in which a machine's old region records that the machine has moved away. After a
 * move from iad to fra, iad writes the note "gone to fra". That note includes a backup of the machine's new row, from
 * which fra can recover the machine if a restore loses it.
 *
 * `source` is iad's row and note for the machine's id. `arrival` is fra's row, and its note "here, from iad".
 */
import type { MachineRow, MoveNote } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";
import { appOfNote, hasNotedRow, isSameApp, type NotedAt } from "./lives.js";
import { followingNote as noteAboutSameMachine, step, stepAt, type Stepping } from "./steps.js";

const WRITE_NOTE = "stay";
const WRITE_NOTE_AND_DELETE_ROW = "depart";

/** For a source that still has the machine's old row. */
export function planDeparture(arrival: NotedAt, source: MachineAt): Stepping {
  if (wouldBackupOutliveArrival(arrival)) return planLaterExpiry(arrival);
  const { app } = source;
  return step({ ...stepAt(source, app), kind: WRITE_NOTE_AND_DELETE_ROW, note: goneNote(arrival, app) });
}

/** For a source that no longer has the row. */
export function planGoneNote(arrival: NotedAt, source: MachineAt): Stepping {
  if (wouldBackupOutliveArrival(arrival)) return planLaterExpiry(arrival);
  const app = appOfNote(arrival);
  return step({ ...stepAt(source, app), kind: WRITE_NOTE, note: goneNote(arrival, app) });
}

/**
 * A note expires a week after it is closed. If fra closed its note on Monday and iad writes the backup on Friday, the
 * backup lasts four days longer. A backup without a note of arrival would look as if fra had lost the machine.
 */
function wouldBackupOutliveArrival(arrival: NotedAt): boolean {
  const isClosed = arrival.note.open !== true;
  return isClosed && rowToBackUp(arrival) !== undefined;
}

/** Reopens fra's note, so that its week starts again. The caller plans iad's step again afterwards. */
function planLaterExpiry(arrival: NotedAt): Stepping {
  return step({ ...stepAt(arrival, arrival.app), kind: WRITE_NOTE, note: { ...arrival.note, open: true } });
}

function goneNote(arrival: NotedAt, app: string | undefined): MoveNote {
  const moveNumber = arrival.note.number;
  const destination = arrival.region;
  const note = noteAboutSameMachine(arrival, moveNumber, "gone", destination);
  const row = rowToBackUp(arrival);
  return row !== undefined && isSameApp(app, arrival.app) ? { ...note, row } : note;
}

/** Undefined if fra's row has been deleted, or belongs to another machine with the same id. */
function rowToBackUp(arrival: NotedAt): MachineRow | undefined {
  return hasNotedRow(arrival) ? arrival.row : undefined;
}
