/**
 * Combines the regions' responses for an app so that each machine appears exactly once, even while it moves between
 * regions. The responses can differ in age, so a machine that moves from `iad` to `fra` may be in both, or in neither.
 * To settle this, each response includes the region's notes about its recent moves, such as "m1 has gone to fra".
 */
import { isCurrentRow } from "./current-row.js";
import type { MachineRow } from "./labels.js";
import { latestFirst, type RegionNote } from "./move-notes.js";
import { isCopyNeeded } from "./moved-row-copy.js";
import type { DownWorkers, RegionMachines } from "./region-machines.js";

export interface LocatedMachine {
  readonly region: string;
  readonly row: MachineRow;
  /** The workers that the region reports as down. */
  readonly hosts: DownWorkers | undefined;
}

/** Lists each machine with its region: first the regions' own rows, in order, and then rows copied from notes. */
export function locateMachines(regions: readonly RegionMachines[]): readonly LocatedMachine[] {
  const notesById = groupNotesById(regions);
  const machines: LocatedMachine[] = [];
  // First list the regions' own rows. If both iad and fra have the machine's row, the notes decide which row counts.
  for (const { region, instances, hosts } of regions) {
    for (const row of instances) {
      const id = String(row["id"]);
      const notes = notesById.get(id);
      if (notes === undefined || isCurrentRow(region, id, notes, regions)) machines.push({ region, row, hosts });
    }
  }
  // Then add machines whose row is in neither response. iad's note "gone to fra" has a copy of the row, to list in fra.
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
