/**
 * Plans how to finish or cancel ("settle") a machine's move between regions after an interruption or a restore. It
 * works from the note in which each region records its part of the move, such as "leaving for fra". The state in the
 * machine's latest note decides what happens to a move from iad to fra:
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
  const latestNotes = survey.heads();
  return settleLives(survey, latestNotes) ?? findDuplicates(survey);
}

/**
 * Detects a machine that has ended up in two regions. For example, it moved from iad to fra, a restore brought its row
 * back in iad, and that row then moved to syd.
 */
function findDuplicates(survey: Survey): Settling | undefined {
  const recentlyMoved = survey.machines().filter(hasUnexpiredNotedRow);
  const duplicates = recentlyMoved.filter((one) => recentlyMoved.some((it) => it !== one && it.app === one.app));
  if (duplicates.length === 0) return undefined;
  return { kind: "ambiguous", regions: duplicates.map(({ region }) => region) };
}

/**
 * An id can be reused, so several machines ("lives") may have had it. Given the latest note of each, this returns the
 * first possible step, or else the first obstacle.
 */
export function settleLives(survey: Survey, latestNotes: readonly NotedAt[]): Settling | undefined {
  const plannerByState = { leaving: cancel, gone: recoverArrival, here: finishMove };
  // A lost arrival is detected because the destination has no note as new as the source's. Any other step there would
  // write a newer note and hide the loss, so lost arrivals go first.
  const lost = latestNotes.filter((it) => survey.isArrivalLost(it));
  const others = latestNotes.filter((it) => !lost.includes(it));
  const outcomes = [...lost, ...others].flatMap((it) => plannerByState[it.note.state](survey, it) ?? []);
  return outcomes.find(({ kind }) => kind === "step") ?? outcomes[0];
}

/** The machine has not arrived at its destination, so it stays where it is. */
function cancel(survey: Survey, source: NotedAt): Settling {
  const destination = source.note.region;
  const isDestinationUnread = survey.at(destination) === undefined && !survey.isWhole;
  if (isDestinationUnread) return { kind: "unread" };
  // A `leaving` note is in the same region as the row to keep. The new note says that the machine is back there.
  const placeToKeep = source;
  return keepMachineAt(survey, source, placeToKeep, destination);
}
