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
 * A region has room for one row and one note per id. It is `occupied` if a row is in the way, or if its note is still
 * reserved for another app's machine with the same id.
 */
type StepOrObstacle = Stepping | { readonly kind: "occupied"; readonly region: string };

/** Step 1: iad notes "leaving for fra". */
export function planLeaving(survey: Survey, from: MachineAt, to: MachineAt): StepOrObstacle {
  if (to.row !== undefined) return { kind: "occupied", region: to.region };
  const reserved = [from, to].find((place) => survey.isReserved(place, from.app));
  if (reserved !== undefined) return { kind: "occupied", region: reserved.region };
  const note = leavingNote(from, to.region, survey.nextNumber);
  // The step stays valid even if the machine's worker updates the row before the step runs.
  const atSource = stepAt(from, from.app, { toleratesUpdates: true });
  return step({ ...atSource, kind: "leave", note });
}

/**
 * Ids can be reused, so a note identifies its machine by the time of the machine's first move. `firstNote` sets that
 * time, and `followingNote` copies it from the existing note. `moveNumber` is above those of all earlier moves.
 */
function leavingNote(from: MachineAt, destination: string, moveNumber: number): MoveNote {
  const hasMovedRecently = isNoted(from) && hasUnexpiredNotedRow(from);
  const firstMoveMs = from.note?.life;
  if (hasMovedRecently && firstMoveMs !== undefined) return followingNote(from, moveNumber, "leaving", destination);
  return firstNote(from, moveNumber, "leaving", destination);
}

/** Step 2: fra creates the machine's row, and notes "here, from iad" under the same move number. */
export function planArrival(survey: Survey, from: NotedAt, to: MachineAt): StepOrObstacle {
  if (to.row !== undefined || survey.isReserved(to, from.app)) return { kind: "occupied", region: to.region };
  // The note stays `open`, or unfinished, until iad has deleted the old row.
  const note = { ...followingNote(from, from.note.number, "here", from.region), open: true } as const;
  return step({ ...stepAt(to, from.app), kind: "arrive", row: from.row ?? {}, note });
}
