/**
 * A machine that moves between regions can have a row in several of them. Each region keeps a note about the move, and
 * normally the latest note decides which row is listed. This file makes one exception:
 *
 * 1. A machine moves from iad to fra, and fra notes "arrived here".
 * 2. iad cancels the move by writing a later "arrived here", as if the machine had come back. fra does not hear of it.
 * 3. iad's row is then deleted. fra still has its own row, and lets the app update that row.
 *
 * The latest note now points to iad, which has no row. The row in fra must be listed, or the machine would vanish.
 */
import { isOpenHere, isSameLife, type RegionNote } from "./move-notes.js";
import type { RegionMachines } from "./region-machines.js";

/**
 * Whether the exception applies to a row, as it does to fra's. The note beside the row (`rowNote`) must say "arrived
 * here". Every later note must say "arrived here" too, but come from a region that no longer has the row.
 */
export function isLastSurvivingArrival(
  rowNote: RegionNote,
  id: string,
  notesLatestFirst: readonly RegionNote[],
  regions: readonly RegionMachines[],
): boolean {
  // `isOpenHere` is true for an "arrived here" note whose move is unfinished.
  if (!isOpenHere(rowNote)) return false;
  // An id can be reused, so `isSameLife` skips the notes about other machines with this id.
  const laterNotes = notesLatestFirst
    .slice(0, notesLatestFirst.indexOf(rowNote))
    .filter((it) => isSameLife(rowNote.note, it.note));
  return laterNotes.every((later) => hasArrivedButHasNoRow(later, id, regions));
}

/** Whether the note says "arrived here", but the region that stores the note has no row, like iad after step 3. */
function hasArrivedButHasNoRow(regionNote: RegionNote, id: string, regions: readonly RegionMachines[]): boolean {
  if (!isOpenHere(regionNote)) return false;
  const response = regions.find(({ region }) => region === regionNote.region);
  return !hasRow(response, id);
}

export function hasRow(response: RegionMachines | undefined, id: string): boolean {
  return response?.instances.some((row) => String(row["id"]) === id) === true;
}
