/**
 * Decides which regions need a forwarding note for a machine that has moved. After `m1` moves from iad to fra, its old
 * worker or a delayed move could create its row in iad again. The note "gone to fra" in iad prevents that. A region has
 * at most one row and one note for each machine id.
 */
import { originOf } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";
import {
  appOfNote,
  hasExpired,
  hasNotedRow,
  hasUnfinishedNoteAbout,
  isNoted,
  isSameApp,
  type NotedAt,
  visibleNoteAt,
} from "./lives.js";
import type { Survey } from "./survey.js";

/**
 * Whether "gone to fra" still has to be written in a region that does not have `m1`. `candidate` is what that region
 * stores under the id. `arrival` is what fra stores, including the note "here, from iad".
 */
export function lacksGoneNote(allRegions: Survey, candidate: MachineAt, arrival: NotedAt): boolean {
  // A note such as "leaving for fra" shows this machine's move as still under way, and must always be replaced.
  if (hasUnfinishedNoteAbout(candidate, arrival)) return true;
  if (hasExpired(arrival)) return false; // Notes are needed for only a week after the move has finished.
  // The region has room for only one note, and another machine with the same id takes priority.
  if (isIdUsedByAnotherMachine(allRegions, candidate, appOfNote(arrival))) return false;

  // Only two regions need the note: the source of the last move, and the region in which the machine was created.
  // The note in fra reads, for example, "here, from iad, by move 3".
  const { region: sourceRegion, number: moveNumber } = arrival.note;
  // The source must record this very move, so a note about move 2 is not enough there.
  if (candidate.region === sourceRegion) return lastRecordedMove(candidate) < moveNumber;
  // The first region only has to keep the row from being created again, and any unexpired note does that.
  if (candidate.region === firstRegionOf(arrival)) return !hasUnexpiredNote(candidate);
  return false;
}

function isIdUsedByAnotherMachine(allRegions: Survey, candidate: MachineAt, app: string | undefined): boolean {
  // The same app has since created a new `m1` in this region.
  const hasSameAppReusedId = candidate.row !== undefined && isSameApp(candidate.app, app);
  if (hasSameAppReusedId) return true;
  // Another app's `m1` is in this region. That matters only if the existing note describes a move of that machine.
  const isNoteAboutLocalRow = hasNotedRow(candidate);
  if (isNoteAboutLocalRow) return true;
  // Even without a row here, another app's `m1` may still need this region's note for its own move.
  return allRegions.isReserved(candidate, app);
}

/** The moves of an id are numbered from 1. */
function lastRecordedMove({ note }: MachineAt): number {
  return note?.number ?? 0;
}

function hasUnexpiredNote(candidate: MachineAt): boolean {
  return isNoted(candidate) && !hasExpired(candidate);
}

/** The region in which the machine was created. Undefined from a week after its first move, to free the id there. */
export function firstRegionOf(arrival: NotedAt): string | undefined {
  // The note records that region in a field which expires separately from the rest.
  const unexpiredFields = visibleNoteAt(arrival);
  if (unexpiredFields === undefined) return undefined;
  return originOf({ region: arrival.region, note: unexpiredFields });
}
