/**
 * Combines the regions' responses for an app so that each machine appears exactly once, even while it moves between
 * regions. The responses can differ in age, so a machine that moves from `iad` to `fra` may be in both, or in neither.
 * Each response therefore includes a note about the move, whose `number` increases with each move of the machine:
 *
 *   iad, at first              { number: 1, state: "leaving", region: "fra" }
 *   fra, once it has the row   { number: 1, state: "here", region: "iad", open: true }
 *   iad, once it deleted it    { number: 1, state: "gone", region: "fra", row: <a copy> }
 *
 * `fra` clears `open` after `iad` has deleted its row. Within one move, `here` sorts as the latest note, then `gone`.
 */
import type { MachineRow } from "./labels.js";
import { homeOf, isSameLife, latestFirst, originOf, type RegionNote } from "./move-notes.js";
import type { DownWorkers, RegionMachines } from "./region-machines.js";
import { hasRow, isLastSurvivingArrival } from "./surviving-arrival.js";

export interface LocatedMachine {
  readonly region: string;
  readonly row: MachineRow;
  readonly hosts: DownWorkers | undefined;
}

/** Lists every machine exactly once, with the region in which it counts. The regions' order is kept. */
export function placesOf(regions: readonly RegionMachines[]): readonly LocatedMachine[] {
  const notesById = groupNotesById(regions);
  const machines: LocatedMachine[] = [];
  // If both responses have the row, the latest note says which row counts.
  for (const { region, instances, hosts } of regions) {
    for (const row of instances) {
      const id = String(row["id"]);
      const notes = notesById.get(id);
      if (notes === undefined || isCurrentRow(region, id, notes, regions)) machines.push({ region, row, hosts });
    }
  }
  // If neither has it, the copy in `iad`'s `gone` note is listed as a machine in `fra`.
  for (const [id, notes] of notesById) {
    for (const regionNote of notes) {
      const { row: copy, region: destination } = regionNote.note;
      if (copy !== undefined && isCopyNeeded(regionNote, id, notes, regions)) {
        machines.push({ region: destination, row: copy, hosts: undefined });
      }
    }
  }
  return machines;
}

/** Groups the notes by machine id, latest first. A `RegionNote` pairs a note with the region that has sent it. */
function groupNotesById(regions: readonly RegionMachines[]): ReadonlyMap<string, readonly RegionNote[]> {
  const notes = new Map<string, RegionNote[]>();
  for (const { region, moves = {} } of regions)
    for (const [id, note] of Object.entries(moves))
      notes.set(id, [...(notes.get(id) ?? []), { region, note }].sort(latestFirst));
  return notes;
}

/**
 * Whether this region's row is the one to list, given all notes about the machine's id, latest first. `homeOf` says
 * where a note places the machine: at the destination if the note is `gone`, and otherwise in the note's own region.
 */
function isCurrentRow(
  region: string,
  id: string,
  notes: readonly RegionNote[],
  regions: readonly RegionMachines[],
): boolean {
  const rowNote = notes.find((it) => it.region === region);
  // A row that moves in always gets a note, so a row without one was created in this region.
  if (rowNote === undefined) return isStillWhereCreated(region, notes);
  // An id can be reused, so `isSameLife` skips the notes about other machines that have had it.
  const latest = notes.find((it) => isSameLife(rowNote.note, it.note));
  if (latest === undefined || homeOf(latest) === region) return true;
  // A later note places the machine elsewhere, which hides this row, unless a cancelled move has left no other.
  return isLastSurvivingArrival(rowNote, id, notes, regions);
}

function isStillWhereCreated(region: string, notes: readonly RegionNote[]): boolean {
  const isAboutMachineCreatedHere = (it: RegionNote): boolean => originOf(it) === region;
  const latest = notes.find(isAboutMachineCreatedHere);
  return latest === undefined || homeOf(latest) === region;
}

/** Whether to list the copy in a note, because it is all that the reader knows of the machine in its new region. */
function isCopyNeeded(
  sourceNote: RegionNote,
  id: string,
  notes: readonly RegionNote[],
  regions: readonly RegionMachines[],
): boolean {
  const { note } = sourceNote;
  if (note.state !== "gone") return false;
  const latest = notes.find((it) => isSameLife(note, it.note));
  if (latest !== sourceNote) return false;

  const { region: destinationName, number: moveNumber } = note;
  const destination = regions.find(({ region }) => region === destinationName);
  // `late` means that the global index has had time to list the destination. If there is still no response from that
  // region, the app no longer runs there.
  if (destination === undefined) return note.late !== true;
  // If the destination's response already knows of this move or a later one, its own rows decide.
  const lastMoveAtDestination = notes.find(({ region }) => region === destination.region)?.note.number ?? 0;
  if (lastMoveAtDestination >= moveNumber) return false;
  return !hasRow(destination, id);
}
