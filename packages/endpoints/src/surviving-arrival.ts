/**
 * A machine that moves between regions can have a row in several of them. Each region keeps a note about the move, and
 * normally the latest note decides which row is listed. This file makes one exception:
 *
 * 1. A machine moves from iad to fra, and fra notes "arrived here".
 * 2. The move is cancelled without fra's knowledge. iad writes a later "arrived here", as if the machine had come back.
 * 3. The machine's row is then deleted in iad, while fra still lets the app write it there.
 *
 * The latest note now points to iad, which has no row. The row in fra must be listed, or the machine would vanish.
 */
import { isOpenHere, isSameLife, type RegionNote } from "./move-notes.js";
import type { RegionMachines } from "./region-machines.js";

/** True for fra's row: its own note (`rowNote`) says "arrived here", and every later arrival has lost its row. */
export function isLastSurvivingArrival(
  rowNote: RegionNote,
  id: string,
  notesLatestFirst: readonly RegionNote[],
  regions: readonly RegionMachines[],
): boolean {
  // `isOpenHere` is true for an "arrived here" note whose move is unfinished.
  if (!isOpenHere(rowNote)) return false;
  // An id can be reused, so `isSameLife` skips the notes about other machines that have had it.
  const laterNotes = notesLatestFirst
    .slice(0, notesLatestFirst.indexOf(rowNote))
    .filter((it) => isSameLife(rowNote.note, it.note));
  return laterNotes.every((later) => hasArrivedButHasNoRow(later, id, regions));
}

/** Whether the note's region is in iad's situation. */
function hasArrivedButHasNoRow(regionNote: RegionNote, id: string, regions: readonly RegionMachines[]): boolean {
  if (!isOpenHere(regionNote)) return false;
  const response = regions.find(({ region }) => region === regionNote.region);
  return !hasRow(response, id);
}

export function hasRow(response: RegionMachines | undefined, id: string): boolean {
  return response?.instances.some((row) => String(row["id"]) === id) === true;
}
