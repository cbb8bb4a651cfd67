/**
 * Combines the regions' responses for an app so that each machine appears exactly once, even while it moves between
 * regions. The responses can differ in age, so a machine that moves from `iad` to `fra` may be in both, or in neither.
 * To settle this, each response includes the region's notes about its recent moves, such as "m1 has gone to fra".
 */
import type { MachineRow } from "./labels.ts";
import {
  areAboutSameMachine,
  currentRegionOf,
  isUnfinishedArrival,
  latestFirst,
  type RegionNote,
  regionOfCreation,
} from "./move-notes.ts";
import type { DownWorkers, RegionMachines } from "./region-machines.ts";

export interface LocatedMachine {
  readonly region: string;
  readonly row: MachineRow;
  readonly hosts: DownWorkers | undefined;
}

/** Lists each machine with its region: first the regions' own rows, in order, and then rows copied from notes. */
export function locateMachines(regions: readonly RegionMachines[]): readonly LocatedMachine[] {
  const notesById = groupNotesById(regions);
  const machines: LocatedMachine[] = [];
  for (const { region, instances, hosts } of regions) {
    for (const row of instances) {
      const id = String(row["id"]);
      const notes = notesById.get(id);
      if (notes === undefined || isCurrentRow(region, id, notes, regions)) machines.push({ region, row, hosts });
    }
  }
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

/**
 * Groups all regions' notes by machine id, latest first. The functions below get one such group as `notes`. Ids can be
 * reused, so a group may concern several machines.
 */
function groupNotesById(regions: readonly RegionMachines[]): ReadonlyMap<string, readonly RegionNote[]> {
  const notes = new Map<string, RegionNote[]>();
  for (const { region, moves = {} } of regions)
    for (const [id, note] of Object.entries(moves))
      notes.set(id, [...(notes.get(id) ?? []), { region, note }].sort(latestFirst));
  return notes;
}

/**
 * Whether a region's row is current, rather than a duplicate. The machine's latest note normally decides. These are the
 * notes of a move from iad to fra, from the earliest to the latest:
 *
 *   kept by   note                 the current row is in
 *   iad       "leaving for fra"    iad
 *   iad       "gone to fra"        fra
 *   fra       "here, from iad"     fra
 */
function isCurrentRow(
  rowRegion: string,
  id: string,
  notes: readonly RegionNote[],
  regions: readonly RegionMachines[],
): boolean {
  const ownNote = notes.find(({ region }) => region === rowRegion);
  // A row that moves in always gets a note, so a row without one was created in this region.
  if (ownNote === undefined) return isStillWhereCreated(rowRegion, notes);

  const latest = notes.find(({ note }) => areAboutSameMachine(ownNote.note, note));
  if (latest === undefined || currentRegionOf(latest) === rowRegion) return true;
  return isLastSurvivingArrival(ownNote, id, notes, regions);
}

function isStillWhereCreated(rowRegion: string, notes: readonly RegionNote[]): boolean {
  const latest = notes.find((note) => regionOfCreation(note) === rowRegion);
  return latest === undefined || currentRegionOf(latest) === rowRegion;
}

/**
 * Whether to list a row although the latest note places its machine elsewhere. There is one such case:
 *
 * 1. A move from iad to fra is interrupted. Both regions have the row, and fra has noted "arrived here".
 * 2. An operator cancels the move while fra is unreachable. A cancellation is recorded like a move back, so iad writes
 *    a later "arrived here".
 * 3. A user deletes iad's row before fra has heard of the cancellation.
 *
 * The latest note now points to iad, which has no row. fra's row is listed instead, since it may be a running machine.
 */
function isLastSurvivingArrival(
  rowNote: RegionNote,
  id: string,
  notes: readonly RegionNote[],
  regions: readonly RegionMachines[],
): boolean {
  if (!isUnfinishedArrival(rowNote)) return false;
  const laterNotes = notes.slice(0, notes.indexOf(rowNote)).filter((it) => areAboutSameMachine(rowNote.note, it.note));
  return laterNotes.every((later) => hasArrivedButHasNoRow(later, id, regions));
}

/** Whether the note says "arrived here", but the region that stores the note has no row, like iad after step 3. */
function hasArrivedButHasNoRow(regionNote: RegionNote, id: string, regions: readonly RegionMachines[]): boolean {
  if (!isUnfinishedArrival(regionNote)) return false;
  const response = regions.find(({ region }) => region === regionNote.region);
  return !hasRow(response, id);
}

/**
 * Whether to list the copy of the row in `source`, which is iad's note "gone to fra". An agent may hold a new response
 * from iad and an old one from fra, so that neither has the machine's row.
 */
function isCopyNeeded(
  source: RegionNote,
  id: string,
  notes: readonly RegionNote[],
  regions: readonly RegionMachines[],
): boolean {
  const { state, region: destination, number, late } = source.note;
  if (state !== "gone") return false;
  // The copy is obsolete if the machine has a later note.
  const latest = notes.find(({ note }) => areAboutSameMachine(source.note, note));
  if (latest !== source) return false;

  const destinationResponse = regions.find(({ region }) => region === destination);
  // The agent has no response from fra if the index does not list the app there.
  if (destinationResponse === undefined) return late !== true;

  // fra has responded. Moves are numbered in order, so a note with at least this number shows that fra's response
  // already covers the move. An older response needs the copy, unless that response has the row.
  const destinationNote = notes.find(({ region }) => region === destination)?.note;
  if ((destinationNote?.number ?? 0) >= number) return false;
  return !hasRow(destinationResponse, id);
}

function hasRow(response: RegionMachines | undefined, id: string): boolean {
  return response?.instances.some((row) => String(row["id"]) === id) === true;
}
