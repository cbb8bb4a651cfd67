/**
 * Resolves three rare conflicts that keep a machine's move between regions from finishing.
 *
 * The comments assume a move from iad to fra. Each region keeps a note beside its row for the machine, such as "move 3:
 * here, from iad" in fra. Lookups follow the note with the highest number, so a conflict is settled by a newer note.
 * The result (`Settling`) is either the step that writes that note, or a question for an operator.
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

// Conflict 1: fra's new row was deleted before the move had deleted iad's old one.

/**
 * Keeps iad's row, which may now be the machine's only one. `arrival` is what was read from fra, `source` what was read
 * from iad, and `survey` what was read from every region that answered.
 */
export function keepOldRow(survey: Survey, arrival: NotedAt, source: MachineAt): Settling {
  // This step overrides fra's note: iad notes "move 4: here, from fra", as if the machine had come back.
  const revival = keepMachineAt(survey, arrival, source, arrival.region);
  // An earlier move into iad may be unfinished too, so that both regions have an open (unfinished) note "here".
  // Lookups then return iad's row already. The step changes nothing for clients, and so needs no confirmation.
  const areBothMovesUnfinished = isNoted(source) && isOpenHere(source) && isOpenHere(arrival);
  if (areBothMovesUnfinished) return revival;
  // Otherwise an operator must say whether the machine is still running.
  return { kind: "orphaned", region: source.region, home: arrival.region, revival: revival.step };
}

// Conflict 2: a concurrent move got the same number, and has taken the same machine to a third region.

/** Whether another region's note records such a move. */
export function isRivalMove(other: NotedAt, arrival: NotedAt): boolean {
  if (other.note.number !== arrival.note.number || !isSameMachine(other, arrival)) return false;
  const hasArrived = other.note.state !== "leaving"; // The other states, "here" and "gone", follow an arrival.
  const rivalDestination = homeOf(other);
  return hasArrived && rivalDestination !== arrival.region;
}

/** fra wins by writing its note again with a higher number. */
export function overruleRivalMove(survey: Survey, arrival: NotedAt): Settling {
  const placeToKeep = arrival;
  const sourceRegion = arrival.note.region;
  return keepMachineAt(survey, arrival, placeToKeep, sourceRegion);
}

// Conflict 3: the region where the machine was created has given its id to a new machine of the same app. Lookups
// mistake the new row for a leftover of the move, and hide it.

/** Whether the region `place` has such a hidden row. A row is not hidden if it has an unexpired note of its own. */
export function hasHiddenNewMachine(place: MachineAt, arrival: NotedAt): boolean {
  const hasReusedId = place.row !== undefined && isSameApp(place.app, appOfNote(arrival));
  return place.region === firstRegionOf(arrival) && hasReusedId && !hasUnexpiredNotedRow(place);
}

/** Gives the new machine a note of its own. If the moved machine still exists, an operator must choose between them. */
export function revealNewMachine(survey: Survey, arrival: NotedAt, hidden: MachineAt): Settling {
  const movedMachineExists = hasNotedRow(arrival); // fra still has the row that its note is about.
  if (movedMachineExists) return { kind: "ambiguous", regions: [hidden.region, arrival.region] };
  const fromRegion = hidden.region; // The new machine has never moved, so iad notes "here, from iad".
  const note = firstNote(hidden, survey.nextNumber, "here", fromRegion);
  return step({ ...stepAt(hidden, hidden.app), kind: "stay", note }); // `stay` writes only the note.
}
