/**
 * Decides which regions need a forwarding note for a machine that has moved. After a move from iad to fra, the old
 * worker or a delayed move could create the machine's row in iad again. The note "gone to fra" in iad prevents that.
 *
 * A region has at most one row and one note for a machine id. `candidate` is that pair in the region being checked.
 * `arrival` is the pair in fra, whose note says "here, from iad". Notes expire a week after their move has finished.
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

/** Whether a region that does not have the machine's row has yet to note that the machine is gone. */
export function lacksGoneNote(allRegions: Survey, candidate: MachineAt, arrival: NotedAt): boolean {
  // A note such as "leaving for fra" shows this machine's move as still under way, and must always be replaced.
  if (hasUnfinishedNoteAbout(candidate, arrival)) return true;
  if (hasExpired(arrival)) return false;
  // The region has room for only one note, and another machine with the same id takes priority.
  if (isIdUsedByAnotherMachine(allRegions, candidate, appOfNote(arrival))) return false;

  // Only two regions need the note: the source of the last move, and the region in which the machine was created.
  const { region: sourceRegion, number: moveNumber } = arrival.note;
  if (candidate.region === sourceRegion) return lastRecordedMove(candidate) < moveNumber;
  if (candidate.region === firstRegionOf(arrival)) return !hasValidNote(candidate);
  return false;
}

function isIdUsedByAnotherMachine(allRegions: Survey, candidate: MachineAt, app: string | undefined): boolean {
  // The moved machine has no row in this region, so any row here is another machine's.
  const hasSameAppReusedId = candidate.row !== undefined && isSameApp(candidate.app, app);
  if (hasSameAppReusedId) return true;
  const isNoteAboutLocalRow = hasNotedRow(candidate);
  if (isNoteAboutLocalRow) return true;
  // Another app may have moved a machine with this id, and still need the region's note for that move.
  return allRegions.isReserved(candidate, app);
}

/** The moves of an id are numbered from 1. */
function lastRecordedMove({ note }: MachineAt): number {
  return note?.number ?? 0;
}

function hasValidNote(candidate: MachineAt): boolean {
  return isNoted(candidate) && !hasExpired(candidate);
}

/** The region in which the machine was created. Undefined from a week after its first move, to free the id there. */
export function firstRegionOf(arrival: NotedAt): string | undefined {
  const unexpiredFields = visibleNoteAt(arrival);
  if (unexpiredFields === undefined) return undefined;
  return originOf({ region: arrival.region, note: unexpiredFields });
}
