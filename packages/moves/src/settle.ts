/**
 * Plans how to finish or cancel ("settle") a machine's move between regions after an interruption or a restore. It
 * works from each region's row and move note. A "life" is one machine from its creation to its deletion, and its "head"
 * is its latest note. The head's state decides what happens to a move from iad to fra:
 *
 * - `leaving`, in iad: the machine never arrived, so the move is cancelled.
 * - `here`, in fra: the machine has arrived, so the move is finished.
 * - `gone`, in iad: if fra has lost the arrival, for example in a restore, the arrival is repeated.
 *
 * An old row is deleted only after the new region has itself shown either the new row, or the note of a finished move
 * whose row was deleted there. Every other unclear case is left to the operator.
 */
import { finishMove } from "./finish-move.js";
import type { MachineAt } from "./in-region.js";
import { hasUnexpiredNotedRow, type NotedAt } from "./lives.js";
import { recoverArrival } from "./lost-arrival.js";
import type { Settling } from "./settling.js";
import { keepMachineAt } from "./steps.js";
import { Survey } from "./survey.js";

/**
 * Returns the next step, or else what keeps a move open. Returns undefined if all moves of this id are finished.
 * `places` has the row and the note of one machine id in each region that was read. `isWhole` means that all were read.
 */
export function planSettling(places: readonly MachineAt[], isWhole: boolean): Settling | undefined {
  const survey = new Survey(places, isWhole);
  // These rows have moved recently, and count as current machines rather than as the leftovers of a move.
  const moved = survey.machines().filter(hasUnexpiredNotedRow);
  // One row can have moved to two regions, if a restore brought it back after the first move.
  const twins = moved.filter((one) => moved.some((other) => other !== one && other.app === one.app));
  const regions = twins.map(({ region }) => region);
  return settleLives(survey, survey.heads()) ?? (twins.length > 0 ? { kind: "ambiguous", regions } : undefined);
}

/** Settles each life according to its head's state. Returns the first possible step, or else the first obstacle. */
export function settleLives(survey: Survey, heads: readonly NotedAt[]): Settling | undefined {
  const settlers = { leaving: cancel, gone: recoverArrival, here: finishMove };
  // Handle arrivals that a region has lost first, because any new note in that region would hide the loss.
  const ordered = heads.toSorted((a, b) => Number(survey.isArrivalLost(b)) - Number(survey.isArrivalLost(a)));
  const outcomes = ordered.flatMap((head) => settlers[head.note.state](survey, head) ?? []);
  return outcomes.find(({ kind }) => kind === "step") ?? outcomes[0];
}

/** The machine has not arrived at its destination, so it stays where it is. */
function cancel(survey: Survey, head: NotedAt): Settling {
  const destination = head.note.region;
  const isDestinationUnread = survey.at(destination) === undefined && !survey.isWhole;
  if (isDestinationUnread) return { kind: "unread" };
  // A `leaving` note is in the same region as the row to keep. The new note says that the machine is back there.
  const placeToKeep = head;
  return keepMachineAt(survey, head, placeToKeep, destination);
}
