/**
 * Decides which regions need a `gone` note, which records that a machine has moved away. After `m1` moves from iad to
 * fra, its old worker or a delayed move could create its row in iad again. iad's note "gone to fra" prevents that.
 */
import { regionOfCreation } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";
import {
  appOfNote,
  hasNoteExpired,
  hasRowMatchingNote,
  hasUnfinishedNoteAbout,
  hasMoveNote,
  isSameApp,
  type PlaceWithNote,
  visibleNoteAt,
} from "./lives.js";
import type { Survey } from "./survey.js";

/**
 * Whether a region without the moved machine's row still has to note "gone to fra". `candidate` holds that region's row
 * and note for the id `m1`, if any. `arrival` holds fra's row, and fra's note "here, from iad".
 */
export function lacksGoneNote(allRegions: Survey, candidate: MachineAt, arrival: PlaceWithNote): boolean {
  // The candidate still says, for example, "leaving for fra". The machine has arrived, so that note must be replaced.
  if (hasUnfinishedNoteAbout(candidate, arrival)) return true;
  if (hasNoteExpired(arrival)) return false; // Notes are needed for only a week after the move has finished.
  // A region stores only one note per id. If another machine named `m1` uses the id, that machine takes priority.
  if (isIdUsedByAnotherMachine(allRegions, candidate, appOfNote(arrival))) return false;

  // Otherwise, only two regions need the note: the source of the last move, and the region that created the machine.
  const { region: sourceRegion, number: moveNumber } = arrival.note;
  // The source must record the last move. If fra's note is about move 3, a note about move 2 is not enough.
  if (candidate.region === sourceRegion) return lastRecordedMove(candidate) < moveNumber;
  // The creating region only has to keep the row from being created again, and any unexpired note does that.
  if (candidate.region === firstRegionOf(arrival)) return !hasUnexpiredNote(candidate);
  return false;
}

/** Whether another machine has a claim to the id in the candidate region. `app` is the moved machine's app. */
function isIdUsedByAnotherMachine(allRegions: Survey, candidate: MachineAt, app: string | undefined): boolean {
  // The same app has since created a new `m1` in this region.
  const hasSameAppReusedId = candidate.row !== undefined && isSameApp(candidate.app, app);
  if (hasSameAppReusedId) return true;
  // Another app's `m1` is in this region, and the region's note describes a move of that machine.
  const isNoteAboutLocalRow = hasRowMatchingNote(candidate);
  if (isNoteAboutLocalRow) return true;
  // Even without a row here, another app's `m1` may still need this region's note for its own move.
  return allRegions.isNoteReservedForOtherApp(candidate, app);
}

/** Returns the move number in the region's note, or 0 if the region has no note. */
function lastRecordedMove({ note }: MachineAt): number {
  return note?.number ?? 0;
}

function hasUnexpiredNote(candidate: MachineAt): boolean {
  return hasMoveNote(candidate) && !hasNoteExpired(candidate);
}

/**
 * Returns the region in which the machine was created. A week after the machine's first move, the result becomes
 * undefined, so that the first region can reuse the id.
 */
export function firstRegionOf(arrival: PlaceWithNote): string | undefined {
  const unexpiredFields = visibleNoteAt(arrival);
  if (unexpiredFields === undefined) return undefined;
  return regionOfCreation({ region: arrival.region, note: unexpiredFields });
}
