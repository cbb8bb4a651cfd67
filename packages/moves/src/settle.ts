/**
 * Plans how to finish or cancel ("settle") a move after an interruption or a restore. The machine's latest note
 * determines the plan. The comments assume a move from iad to fra.
 */
import type { MachineRow, MoveNote } from "@patina/endpoints";
import { finishMove } from "./finish-move.ts";
import type { MachineAt } from "./in-region.ts";
import {
  appOfNote,
  hasNoteExpired,
  hasRowOfSameMachine,
  hasRowWithUnexpiredNote,
  hasUnfinishedNoteAbout,
  isSameApp,
  type PlaceWithNote,
} from "./same-machine.ts";
import { commonStepFields, noteAboutSameMachine, planCancellation, type SettlementPlan, step } from "./steps.ts";
import { Survey } from "./survey.ts";

/**
 * Returns the plan for one machine id, or undefined if nothing is left to do. Once all moves are settled, a machine
 * that has ended up in two regions is reported as an obstacle.
 */
export function planSettling(regions: readonly MachineAt[], hasReadAllRegions: boolean): SettlementPlan | undefined {
  const survey = new Survey(regions, hasReadAllRegions);
  return planSettlingFromNotes(survey, survey.latestNotePerMachine()) ?? findDuplicates(survey);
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

function cancelMove(survey: Survey, source: PlaceWithNote): SettlementPlan {
  const hasReadDestination = survey.isWhole || survey.at(source.note.region) !== undefined;
  if (!hasReadDestination) return { kind: "unread" }; // The machine may have arrived after all.
  return planCancellation(survey, source);
}

/**
 * Detects a machine that has ended up in two regions. For example, it moved from iad to fra, a restore brought its row
 * back in iad, and that row then moved to syd. Only the operator can decide which of the two should stay.
 */
function findDuplicates(survey: Survey): SettlementPlan | undefined {
  const currentRows = survey.placesWithCurrentRow();
  // Notes expire, so a row that still has its note has moved recently.
  const recentlyMoved = currentRows.filter(hasRowWithUnexpiredNote);
  const hasTwinInSameApp = (row: MachineAt): boolean => recentlyMoved.some((it) => it !== row && it.app === row.app);
  const duplicates = recentlyMoved.filter(hasTwinInSameApp);
  if (duplicates.length === 0) return undefined;
  return { kind: "ambiguous", regions: duplicates.map(({ region }) => region) };
}

/**
 * Brings back a moved machine that fra has lost in a restore or a disk failure. Neither region has the machine's row
 * now, but iad's note still says "gone to fra", and holds a copy of the row. That note must be the machine's latest.
 */
function planArrivalRecovery(survey: Survey, source: PlaceWithNote): SettlementPlan | undefined {
  const { region } = source.note;
  const copy = source.note.row;
  const destination = survey.at(region);
  if (destination === undefined || !survey.isArrivalLost(source)) return undefined;
  // Ignore an expired note, unless fra still has a move of this machine to finish.
  const isNoteExpired = hasNoteExpired(source);
  if (isNoteExpired && !hasUnfinishedNoteAbout(destination, source)) return undefined;

  // fra lacks the current row, so recreate the row from iad's copy. Without a usable copy, the row stays lost, but
  // restoring fra's note still lets the move finish.
  if (destination.row === undefined || hasOutdatedRow(destination, source)) {
    const hasUsableCopy = copy !== undefined && !isNoteExpired;
    return hasUsableCopy ? restoreRowAndNote(destination, source, copy) : restoreNoteOnly(destination, source);
  }
  // The machine's worker has already written the row again in fra. Keep that row, which is newer than the copy.
  if (isSameApp(destination.app, appOfNote(source))) return restoreNoteOnly(destination, source);
  // Another app's row has taken the id in fra. That row is in the way only if iad has a copy to restore.
  return copy === undefined ? undefined : { kind: "occupied", region };
}

function restoreRowAndNote(destination: MachineAt, source: PlaceWithNote, row: MachineRow): SettlementPlan {
  // `copied` records that the row came from iad's copy, and so lacks any changes made after the move.
  const copiedAtMs = destination.nowMs ?? 0;
  const note = { ...arrivalNote(source), copied: copiedAtMs };
  return step({ ...commonStepFields(destination, appOfNote(source)), kind: "arrive", row, note });
}

/** Plans a step that writes only fra's note, so that the arrival no longer counts as lost. */
function restoreNoteOnly(destination: MachineAt, source: PlaceWithNote): SettlementPlan {
  return step({ ...commonStepFields(destination, appOfNote(source)), kind: "stay", note: arrivalNote(source) });
}

/** Rebuilds the lost note, "here, from iad". It stays `open` until a later step finishes the move. */
function arrivalNote(source: PlaceWithNote): MoveNote {
  return { ...noteAboutSameMachine(source, source.note.number, "here", source.region), open: true };
}

/** Whether fra's row dates from before the move, and exists only because the restore has brought it back. */
function hasOutdatedRow(destination: MachineAt, source: PlaceWithNote): boolean {
  // fra has no record of this move, so this move did not create fra's row. If the row belongs to the moved machine
  // nevertheless, the machine has run in fra before, and the row dates from that time.
  const isRowOfMovedMachine = hasRowOfSameMachine(destination, source);
  if (isRowOfMovedMachine) return true;
  // Otherwise, compare times. fra had no row when the machine arrived, so any row older than iad's note is outdated.
  const predatesMove = (destination.writtenMs ?? Infinity) < (source.notedMs ?? 0);
  return predatesMove && isSameApp(destination.app, appOfNote(source));
}
