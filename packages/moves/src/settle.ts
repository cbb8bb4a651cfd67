/**
 * Plans how to finish or cancel ("settle") a machine's move between regions after an interruption or a restore. It
 * works from the note in which each region records its part of the move, such as "leaving for fra". The state in the
 * machine's latest note decides what happens to a move from iad to fra:
 *
 * - `leaving`, in iad: the machine never arrived, so the move is cancelled.
 * - `here`, in fra: the machine has arrived, so the move is finished.
 * - `gone`, in iad: if fra has lost the arrival, for example in a restore, the arrival is repeated.
 *
 * The row in iad is deleted only if fra itself shows that it has the machine, or deleted it after a finished move.
 * Unclear cases are left to the operator.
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
  const survey = new Survey(places, isWhole); // Answers questions about all these rows and notes together.
  // An id can be reused, so the notes may be about several machines (the id's "lives").
  const latestNoteOfEachMachine = survey.heads();
  return settleLives(survey, latestNoteOfEachMachine) ?? findDuplicates(survey);
}

/** Makes a plan for each machine, and returns the first that is a step to take, or else the first obstacle. */
export function settleLives(survey: Survey, latestNotes: readonly NotedAt[]): Settling | undefined {
  const plannerByState = { leaving: cancel, gone: recoverArrival, here: finishMove };
  // Lost arrivals go first. The only sign of one is that fra has no note as new as iad's, so any other step that wrote
  // a note in fra would hide it.
  const lost = latestNotes.filter((it) => survey.isArrivalLost(it));
  const others = latestNotes.filter((it) => !lost.includes(it));
  const outcomes = [...lost, ...others].flatMap((it) => plannerByState[it.note.state](survey, it) ?? []);
  return outcomes.find(({ kind }) => kind === "step") ?? outcomes[0];
}

/** The machine has not arrived at its destination, so it stays where it is. */
function cancel(survey: Survey, source: NotedAt): Settling {
  const destination = source.note.region;
  const hasReadDestination = survey.isWhole || survey.at(destination) !== undefined;
  if (!hasReadDestination) return { kind: "unread" }; // The machine may have arrived after all.
  // The source replaces "leaving for fra" with "here, from fra", as if the machine had come back.
  const regionWithLatestNote = source;
  const regionToStayIn = source;
  return keepMachineAt(survey, regionWithLatestNote, regionToStayIn, destination);
}

/**
 * Detects a machine that has ended up in two regions. For example, it moved from iad to fra, a restore brought its row
 * back in iad, and that row then moved to syd.
 */
function findDuplicates(survey: Survey): Settling | undefined {
  const currentRows = survey.machines(); // This omits the old rows that moves have left behind.
  // Notes expire, so a row that still has its note has moved recently.
  const recentlyMoved = currentRows.filter(hasUnexpiredNotedRow);
  const hasTwinInSameApp = (row: MachineAt): boolean => recentlyMoved.some((it) => it !== row && it.app === row.app);
  const duplicates = recentlyMoved.filter(hasTwinInSameApp);
  if (duplicates.length === 0) return undefined;
  return { kind: "ambiguous", regions: duplicates.map(({ region }) => region) };
}
