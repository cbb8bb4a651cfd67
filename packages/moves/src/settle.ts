/**
 * Plans how to finish or cancel ("settle") a machine's move between regions after an interruption or a restore. It
 * works from the note in which each region records its part of the move, such as "leaving for fra". A plan is either
 * the next step, or an obstacle, such as a region that has not responded or a case that the operator must decide.
 *
 * An old row is deleted only after the new region has itself shown either the new row, or the note of a finished move
 * whose row was deleted there. Every other unclear case is left to the operator.
 */
import { cancelMove } from "./cancel-move.js";
import { findDuplicates } from "./duplicate-machines.js";
import { finishMove } from "./finish-move.js";
import type { MachineAt } from "./in-region.js";
import type { NotedAt } from "./lives.js";
import { recoverArrival } from "./lost-arrival.js";
import type { Settling } from "./settling.js";
import { Survey } from "./survey.js";

/** `regions` has each region's row and note for one machine id. Returns undefined if all its moves are finished. */
export function planSettling(regions: readonly MachineAt[], hasReadAllRegions: boolean): Settling | undefined {
  const survey = new Survey(regions, hasReadAllRegions); // A combined view of these rows and notes.
  // An id can be reused, so the notes may be about several machines (the id's "lives").
  const latestNoteOfEachMachine = survey.heads();
  return settleLives(survey, latestNoteOfEachMachine) ?? findDuplicates(survey);
}

/** Makes a plan for each machine, and returns the first that is a step to take, or else the first obstacle. */
export function settleLives(survey: Survey, latestNotes: readonly NotedAt[]): Settling | undefined {
  const plans = lostArrivalsFirst(survey, latestNotes).flatMap((latest) => planForMachine(survey, latest) ?? []);
  return plans.find(({ kind }) => kind === "step") ?? plans[0];
}

/** The machine's latest note shows how far its move got. The comments describe a move from iad to fra. */
function planForMachine(survey: Survey, latest: NotedAt): Settling | undefined {
  switch (latest.note.state) {
    case "leaving": // iad has announced the move, but the machine never arrived.
      return cancelMove(survey, latest);
    case "here": // fra itself shows that the machine has arrived, which is required before iad deletes its row.
      return finishMove(survey, latest);
    case "gone": // iad has deleted its row. If fra has lost the arrival, for example in a restore, it is repeated.
      return recoverArrival(survey, latest);
    default:
      throw new TypeError(`the move note in ${latest.region} has an unknown state`);
  }
}

/** The only sign of a lost arrival is that fra has no note as new as iad's, so any other step in fra would hide it. */
function lostArrivalsFirst(survey: Survey, latestNotes: readonly NotedAt[]): NotedAt[] {
  const lost = latestNotes.filter((it) => survey.isArrivalLost(it));
  const others = latestNotes.filter((it) => !lost.includes(it));
  return [...lost, ...others];
}
