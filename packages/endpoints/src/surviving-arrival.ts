/**
 * A machine that moves between regions can have a row in several of them. Each region keeps a note about the move, and
 * normally the latest note decides which row is listed. This file makes one exception, after a cancelled move:
 *
 *   region   its note                         the machine's row
 *   iad      "arrived here" (the later one)   deleted
 *   fra      "arrived here"                   present
 *
 * Here fra has not learnt of the cancellation, so it has let the app create the row again. The later note points to
 * iad, which has nothing to list. The row in fra must therefore be listed, or the machine would appear nowhere.
 */
import { isOpenHere, isSameLife, type RegionNote } from "./move-notes.js";
import type { RegionMachines } from "./region-machines.js";

/** Whether a row is in fra's situation. `rowNote` is the note of the row's own region. */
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
