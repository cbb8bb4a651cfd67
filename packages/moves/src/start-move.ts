/**
 * Plans the first two steps of moving a machine (an app's instance) between regions, say from iad to fra. Each step is
 * a transaction in one region, and records the move's progress in a note beside the machine's row.
 *
 * `from` and `to` hold the row and the note that each region has for the machine's id. `survey` covers all regions.
 */
import type { MoveNote } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";
import { hasUnexpiredNotedRow, isNoted, type NotedAt } from "./lives.js";
import { firstNote, followingNote, step, stepAt, type Stepping } from "./steps.js";
import type { Survey } from "./survey.js";

/**
 * A region has room for one row and one note per id, although two apps may each have a machine `m1`. The region is
 * `occupied` if a row is in the way, or if its note is "reserved", because the other app's move still needs it.
 */
type StepOrObstacle = Stepping | { readonly kind: "occupied"; readonly region: string };

/** Step 1: iad notes "leaving for fra". */
export function planLeaving(survey: Survey, from: MachineAt, to: MachineAt): StepOrObstacle {
  if (to.row !== undefined) return { kind: "occupied", region: to.region };
  const reserved = [from, to].find((place) => survey.isReserved(place, from.app));
  if (reserved !== undefined) return { kind: "occupied", region: reserved.region };
  const note = leavingNote(from, to.region, survey.nextNumber);
  // A step normally fails if the row or the note has changed since it was read. Here, the machine is still running in
  // iad, so its worker may go on updating the row.
  const atSource = stepAt(from, from.app, { toleratesUpdates: true });
  return step({ ...atSource, kind: "leave", note });
}

/**
 * Builds a note such as `{ number: 3, state: "leaving", region: "fra", life: … }` for the third move of an id. Ids can
 * be reused, so `life` identifies the machine by the time of its first move.
 */
function leavingNote(from: MachineAt, destination: string, moveNumber: number): MoveNote {
  // If iad has an unexpired note about this same row, the machine has moved before, and keeps that note's `life`.
  const hasNoteOfEarlierMove = isNoted(from) && hasUnexpiredNotedRow(from);
  const firstMoveMs = from.note?.life; // Notes of earlier releases lack it.
  if (hasNoteOfEarlierMove && firstMoveMs !== undefined) return followingNote(from, moveNumber, "leaving", destination);
  // Otherwise, this counts as the machine's first move, and `life` is the current time.
  return firstNote(from, moveNumber, "leaving", destination);
}

/** Step 2: fra creates the machine's row, and notes "here, from iad" under the same move number. */
export function planArrival(survey: Survey, from: NotedAt, to: MachineAt): StepOrObstacle {
  if (to.row !== undefined || survey.isReserved(to, from.app)) return { kind: "occupied", region: to.region };
  // The note stays `open`, or unfinished, until iad has deleted the old row.
  const note = { ...followingNote(from, from.note.number, "here", from.region), open: true } as const;
  return step({ ...stepAt(to, from.app), kind: "arrive", row: from.row ?? {}, note });
}
