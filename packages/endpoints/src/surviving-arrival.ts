/**
 * A machine that moves between regions can have a row in several of them. Each region keeps a note about the move, and
 * normally the latest note decides which row is listed. This file makes one exception:
 *
 * 1. A move from iad to fra is interrupted. Both regions have the row, and fra has noted "arrived here".
 * 2. An operator cancels the move while fra is unreachable. A cancellation is recorded like a move back, so iad writes
 *    a later "arrived here".
 * 3. A user deletes iad's row before fra has heard of the cancellation.
 *
 * The latest note now points to iad, which has no row. fra's row is listed instead, since it may be a running machine.
 */
import { isUnfinishedArrival, areAboutSameMachine, type RegionNote } from "./move-notes.js";
import type { RegionMachines } from "./region-machines.js";

/**
 * Whether the exception applies to a row, as it does to fra's. The note beside the row (`rowNote`) must say "arrived
 * here", for a move that is unfinished. Every later note must say the same, but come from a region without the row.
 */
export function isLastSurvivingArrival(
  rowNote: RegionNote,
  id: string,
  notesLatestFirst: readonly RegionNote[],
  regions: readonly RegionMachines[],
): boolean {
  if (!isUnfinishedArrival(rowNote)) return false;
  // An id can be reused, so some notes may be about other machines.
  const laterNotes = notesLatestFirst
    .slice(0, notesLatestFirst.indexOf(rowNote))
    .filter((it) => areAboutSameMachine(rowNote.note, it.note));
  return laterNotes.every((later) => hasArrivedButHasNoRow(later, id, regions));
}

/** Whether the note says "arrived here", but the region that stores the note has no row, like iad after step 3. */
function hasArrivedButHasNoRow(regionNote: RegionNote, id: string, regions: readonly RegionMachines[]): boolean {
  if (!isUnfinishedArrival(regionNote)) return false;
  const response = regions.find(({ region }) => region === regionNote.region);
  return !hasRow(response, id);
}

export function hasRow(response: RegionMachines | undefined, id: string): boolean {
  return response?.instances.some((row) => String(row["id"]) === id) === true;
}
