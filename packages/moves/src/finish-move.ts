/**
 * Plans the next step for a machine that has arrived in its new region. All comments here assume a move from iad
 * (`source`) to fra (`arrival`). Both regions now have a row, and two steps normally remain:
 *
 * 1. iad deletes its old row, and notes "gone to fra".
 * 2. fra closes the move, by removing the flag `open` from its note "here, from iad".
 */
import {
  currentRegionOf,
  isUnfinishedArrival,
  type MachineRow,
  type MoveNote,
  regionOfCreation,
} from "@patina/endpoints";
import type { MachineAt } from "./in-region.ts";
import {
  appOfNote,
  hasMoveNote,
  hasNoteExpired,
  hasRowMatchingNote,
  hasRowOfSameMachine,
  hasRowWithUnexpiredNote,
  hasUnfinishedNoteAbout,
  isSameApp,
  isSameMachine,
  type PlaceWithNote,
  visibleNoteAt,
} from "./same-machine.ts";
import {
  commonStepFields,
  firstNote,
  noteAboutSameMachine,
  planKeepingMachineAt,
  type SettlementPlan,
  step,
  type StepPlan,
} from "./steps.ts";
import type { Survey } from "./survey.ts";

/** Returns the next step or an obstacle, or undefined if the move is finished. */
export function finishMove(survey: Survey, arrival: PlaceWithNote): SettlementPlan | undefined {
  const otherRegions = survey.places.filter((place) => place !== arrival);
  // iad has the old row until step 1. The row of another machine that merely has the same id does not count.
  const regionWithOldRow = otherRegions.find((place) => hasRowOfSameMachine(place, arrival));

  // Without fra's row, step 1 could delete the machine's only remaining row.
  if (regionWithOldRow !== undefined && wasNewRowDeletedEarly(arrival))
    return keepOldRow(survey, arrival, regionWithOldRow);
  const hasAlsoMovedElsewhere = survey.notes.some((other) => isRivalMove(other, arrival));
  if (hasAlsoMovedElsewhere) return overruleRivalMove(survey, arrival);

  // The normal case: plan step 1 if iad still has the old row, and otherwise step 2.
  if (regionWithOldRow !== undefined) return planGoneNote(arrival, regionWithOldRow, "depart");
  return addMissingNote(survey, arrival, otherRegions) ?? closeMove(survey, arrival);
}

/** Whether fra's row has been deleted while the move counts as unfinished. */
function wasNewRowDeletedEarly(arrival: PlaceWithNote): boolean {
  const hasNewRow = hasRowMatchingNote(arrival);
  if (hasNewRow) return false;
  // A move that an earlier release recorded always counts as unfinished. Only such notes lack the field `life`.
  const isFromEarlierRelease = arrival.note.life === undefined;
  return arrival.note.open === true || isFromEarlierRelease;
}

/** Plans a note that iad needs before step 2. Returns undefined in the normal case, in which no note is missing. */
function addMissingNote(
  survey: Survey,
  arrival: PlaceWithNote,
  otherRegions: readonly MachineAt[],
): SettlementPlan | undefined {
  // If iad's row has disappeared without step 1, iad must still note "gone to fra".
  const withoutGoneNote = otherRegions.find((place) => lacksGoneNote(survey, place, arrival));
  if (withoutGoneNote !== undefined) return planGoneNote(arrival, withoutGoneNote, "stay");

  const withReusedId = otherRegions.find((place) => hasHiddenNewMachine(place, arrival));
  if (withReusedId !== undefined) return revealNewMachine(survey, arrival, withReusedId);
  return undefined;
}

/** Plans step 2. Returns undefined if the move is already closed. */
function closeMove(survey: Survey, arrival: PlaceWithNote): SettlementPlan | undefined {
  const { open, ...closedNote } = arrival.note;
  if (open !== true) return undefined;
  if (!survey.isWhole) return { kind: "unread" }; // A region that has not responded may still have an old row.
  return step({ ...commonStepFields(arrival, appOfNote(arrival)), kind: "stay", note: closedNote });
}

/**
 * Plans step 1. If iad's old row is already deleted, `kind` is `stay`, and iad only writes its note.
 *
 * If fra still has its row, iad's note includes a backup of that row, in case a restore makes fra lose the machine.
 * Such a loss is recognised by fra's note being missing. A note that has merely expired would look the same, and the
 * machine could be recreated by mistake. So if fra's note would expire before the backup, it is prolonged first.
 */
function planGoneNote(arrival: PlaceWithNote, source: MachineAt, kind: "depart" | "stay"): StepPlan {
  if (wouldArrivalNoteExpireFirst(arrival)) return planProlongingArrivalNote(arrival);
  const app = kind === "depart" ? source.app : appOfNote(arrival);
  return step({ ...commonStepFields(source, app), kind, note: goneNote(arrival, app) });
}

/**
 * Normally fra's note is still unfinished (`open`), and cannot expire. But a finished note expires after a week. If fra
 * finished on Monday, and iad writes the backup on Friday, the backup would outlast fra's note by four days.
 */
function wouldArrivalNoteExpireFirst(arrival: PlaceWithNote): boolean {
  const isExpiryRunning = arrival.note.open !== true;
  return isExpiryRunning && rowToBackUp(arrival) !== undefined;
}

/** Plans a step in fra that marks fra's note as unfinished again, so that the note cannot expire. */
function planProlongingArrivalNote(arrival: PlaceWithNote): StepPlan {
  return step({ ...commonStepFields(arrival, arrival.app), kind: "stay", note: { ...arrival.note, open: true } });
}

/** Builds iad's note "gone to fra", with the backup in `row`. */
function goneNote(arrival: PlaceWithNote, app: string | undefined): MoveNote {
  const moveNumber = arrival.note.number;
  const destination = arrival.region;
  const note = noteAboutSameMachine(arrival, moveNumber, "gone", destination);
  const row = rowToBackUp(arrival);
  // The note is about a machine of `app`, so it never includes a row of another app.
  return row !== undefined && isSameApp(app, arrival.app) ? { ...note, row } : note;
}

/** Returns fra's row. Undefined if the row has been deleted, or belongs to another machine with the same id. */
function rowToBackUp(arrival: PlaceWithNote): MachineRow | undefined {
  return hasRowMatchingNote(arrival) ? arrival.row : undefined;
}

/**
 * Whether a region without the moved machine's row still has to note "gone to fra". That note keeps the old worker, or
 * a delayed move, from creating the row there again.
 */
function lacksGoneNote(survey: Survey, candidate: MachineAt, arrival: PlaceWithNote): boolean {
  // The candidate still says, for example, "leaving for fra". The machine has arrived, so that note must be replaced.
  if (hasUnfinishedNoteAbout(candidate, arrival)) return true;
  if (hasNoteExpired(arrival)) return false; // Notes are needed for only a week after the move has finished.
  // A region stores only one note per id. If another machine named `m1` uses the id, that machine takes priority.
  if (isIdUsedByAnotherMachine(survey, candidate, appOfNote(arrival))) return false;

  // Otherwise, only two regions need the note: the source of the last move, and the region that created the machine.
  // The source must record the last move. If fra's note is about move 3, a note about move 2 is not enough.
  if (candidate.region === arrival.note.region) return (candidate.note?.number ?? 0) < arrival.note.number;
  // The creating region only has to keep the row from being created again, and any unexpired note does that.
  if (candidate.region === firstRegionOf(arrival)) return !hasUnexpiredNote(candidate);
  return false;
}

/** Whether another machine has a claim to the id in the candidate region. `app` is the moved machine's app. */
function isIdUsedByAnotherMachine(survey: Survey, candidate: MachineAt, app: string | undefined): boolean {
  // The same app has since created a new `m1` in this region.
  const hasSameAppReusedId = candidate.row !== undefined && isSameApp(candidate.app, app);
  if (hasSameAppReusedId) return true;
  // Another app's `m1` is in this region, and the region's note describes a move of that machine.
  const isNoteAboutLocalRow = hasRowMatchingNote(candidate);
  if (isNoteAboutLocalRow) return true;
  // Even without a row here, another app's `m1` may still need this region's note for its own move.
  return survey.isNoteReservedForOtherApp(candidate, app);
}

function hasUnexpiredNote(candidate: MachineAt): boolean {
  return hasMoveNote(candidate) && !hasNoteExpired(candidate);
}

/**
 * Returns the region in which the machine was created. A week after the machine's first move, the result becomes
 * undefined, so that the first region can reuse the id.
 */
function firstRegionOf(arrival: PlaceWithNote): string | undefined {
  const unexpiredFields = visibleNoteAt(arrival);
  if (unexpiredFields === undefined) return undefined;
  return regionOfCreation({ region: arrival.region, note: unexpiredFields });
}

// Three rare conflicts can arise before the move finishes. Each is settled either by a note with the next number, which
// lookups then follow, or by a question for an operator.

// Conflict 1: fra's new row was deleted before the move had deleted iad's old row.

/** Plans to keep iad's row, which may now be the machine's only row. */
function keepOldRow(survey: Survey, arrival: PlaceWithNote, source: MachineAt): SettlementPlan {
  // This step overrides fra's note: iad notes "move 4: here, from fra", as if the machine had come back.
  const revival = planKeepingMachineAt(survey, arrival, source, arrival.region);
  // An earlier move into iad may be unfinished too. Both regions then have an unfinished note "here", and
  // lookups already return iad's row. The step changes nothing for clients, so no operator has to confirm it.
  const areBothMovesUnfinished = hasMoveNote(source) && isUnfinishedArrival(source) && isUnfinishedArrival(arrival);
  if (areBothMovesUnfinished) return revival;
  // Otherwise the step would return a deleted machine to lookups, so an operator must say whether it is still running.
  return { kind: "orphaned", region: source.region, home: arrival.region, revival: revival.step };
}

// Conflict 2: a concurrent move got the same number, and has taken the same machine to a third region.

/** Whether the note in `other` records such a rival move, as "move 3: here, from iad" in syd would. */
function isRivalMove(other: PlaceWithNote, arrival: PlaceWithNote): boolean {
  if (other.note.number !== arrival.note.number || !isSameMachine(other, arrival)) return false;
  const hasArrived = other.note.state !== "leaving"; // The other states, "here" and "gone", follow an arrival.
  const rivalDestination = currentRegionOf(other);
  return hasArrived && rivalDestination !== arrival.region;
}

/** Makes fra win, by writing fra's note again as "move 4: here, from iad". */
function overruleRivalMove(survey: Survey, arrival: PlaceWithNote): SettlementPlan {
  return planKeepingMachineAt(survey, arrival, arrival, arrival.note.region);
}

// Conflict 3: the machine was created in iad, and iad has since reused its id for a new machine of the same app.
// Lookups mistake the new machine's row for the moved machine's old row, and hide it.

/** Whether the region `place` has such a hidden row. A row is not hidden if it has an unexpired note of its own. */
function hasHiddenNewMachine(place: MachineAt, arrival: PlaceWithNote): boolean {
  const hasReusedId = place.row !== undefined && isSameApp(place.app, appOfNote(arrival));
  return place.region === firstRegionOf(arrival) && hasReusedId && !hasRowWithUnexpiredNote(place);
}

/**
 * Gives the hidden machine a note of its own, so that lookups return it. If the moved machine still exists in fra, two
 * machines share the id, and an operator must choose between them instead.
 */
function revealNewMachine(survey: Survey, arrival: PlaceWithNote, hidden: MachineAt): SettlementPlan {
  const movedMachineExists = hasRowMatchingNote(arrival);
  if (movedMachineExists) return { kind: "ambiguous", regions: [hidden.region, arrival.region] };
  const fromRegion = hidden.region; // The new machine has never moved, so iad notes "here, from iad".
  const note = firstNote(hidden, survey.nextMoveNumber, "here", fromRegion);
  return step({ ...commonStepFields(hidden, hidden.app), kind: "stay", note });
}
