/**
 * Keeps a machine listed in a rare case after a cancelled move between regions. Each region keeps a note about the
 * move, and normally only the region with the latest note has the row that counts.
 *
 * If one region has not learnt of the cancellation, two regions can both have an "open here" note, which says that the
 * machine has arrived in an unfinished move. The uninformed region lets the app create the row again. If the regions
 * with later notes have deleted their rows, that row must be listed, or the machine would appear nowhere.
 */
import { isOpenHere, isSameLife, type RegionNote } from "./move-notes.js";
import type { RegionMachines } from "./region-machines.js";

/** `rowNote` is the note beside the row in question, and `notes` are all notes about its id, latest first. */
export function isLastSurvivingArrival(
  rowNote: RegionNote,
  id: string,
  notes: readonly RegionNote[],
  regions: readonly RegionMachines[],
): boolean {
  if (!isOpenHere(rowNote)) return false;
  // An id can be reused, so `isSameLife` skips the notes about other machines that have had it.
  const laterNotes = notes.slice(0, notes.indexOf(rowNote)).filter((it) => isSameLife(rowNote.note, it.note));
  return laterNotes.every((later) => isDeletedArrival(later, id, regions));
}

/** Whether the note says that the machine has arrived in an open move, but the note's region no longer has the row. */
function isDeletedArrival(regionNote: RegionNote, id: string, regions: readonly RegionMachines[]): boolean {
  if (!isOpenHere(regionNote)) return false;
  const response = regions.find(({ region }) => region === regionNote.region);
  return !hasRow(response, id);
}

export function hasRow(response: RegionMachines | undefined, id: string): boolean {
  return response?.instances.some((row) => String(row["id"]) === id) === true;
}
