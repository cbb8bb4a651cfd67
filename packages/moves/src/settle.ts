/**
 * Plans how to finish or cancel ("settle") a machine's move between regions after an interruption or a restore. Each
 * region records its part of a move in a note, such as "leaving for fra", and the latest note determines the plan. A
 * plan is either the next step or an obstacle, such as an unreachable region or a case that the operator must decide.
 *
 * The comments assume a move from iad to fra.
 */
import { cancelMove } from "./cancel-move.js";
import { findDuplicates } from "./duplicate-machines.js";
import { finishMove } from "./finish-move.js";
import type { MachineAt } from "./in-region.js";
import type { PlaceWithNote } from "./lives.js";
import { planArrivalRecovery } from "./lost-arrival.js";
import type { SettlementPlan } from "./settling.js";
import { Survey } from "./survey.js";

/**
 * Returns the plan for one machine id, or undefined if nothing is left to do. `regions` has each region's row and note
 * for that id. Once all moves are settled, a machine that has ended up in two regions is reported as an obstacle.
 */
export function planSettling(regions: readonly MachineAt[], hasReadAllRegions: boolean): SettlementPlan | undefined {
  const survey = new Survey(regions, hasReadAllRegions); // A combined view of these rows and notes.
  // An id can be reused, so the notes may be about several machines (the id's "lives").
  const latestNoteOfEachMachine = survey.latestNotePerMachine();
  return planSettlingFromNotes(survey, latestNoteOfEachMachine) ?? findDuplicates(survey);
}

/** Makes a plan for each machine. Returns the first step among those plans, or else the first obstacle. */
export function planSettlingFromNotes(
  survey: Survey,
  latestNotes: readonly PlaceWithNote[],
): SettlementPlan | undefined {
  const plans = lostArrivalsFirst(survey, latestNotes).flatMap((latest) => planForMachine(survey, latest) ?? []);
  return plans.find(({ kind }) => kind === "step") ?? plans[0];
}

/** Returns the plan for one machine. The machine's latest note shows how far its move got. */
function planForMachine(survey: Survey, latest: PlaceWithNote): SettlementPlan | undefined {
  switch (latest.note.state) {
    case "leaving": // iad has announced the move, but the machine never arrived.
      return cancelMove(survey, latest);
    case "here": // fra confirms the arrival. iad must never delete its row without this confirmation.
      return finishMove(survey, latest);
    case "gone": // iad has deleted its row. If a restore has made fra lose the arrival, repeat the arrival.
      return planArrivalRecovery(survey, latest);
    default:
      throw new TypeError(`the move note in ${latest.region} has an unknown state`);
  }
}

/**
 * Orders the notes so that lost arrivals are repaired first. An arrival counts as lost while iad says "gone to fra" and
 * fra has no note as new as iad's. fra stores only one note per id. A step for another machine with this id could give
 * fra a newer note, and the loss could then no longer be detected.
 */
function lostArrivalsFirst(survey: Survey, latestNotes: readonly PlaceWithNote[]): PlaceWithNote[] {
  const lost = latestNotes.filter((it) => survey.isArrivalLost(it));
  const others = latestNotes.filter((it) => !lost.includes(it));
  return [...lost, ...others];
}
