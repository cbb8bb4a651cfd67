/**
 * Decides whether a region's row for a machine is current, or is a duplicate caused by a move between regions.
 * Each region keeps one note about the machine's last move there, and the latest note of all normally decides. These
 * are the notes of a move from iad to fra, from the earliest to the latest:
 *
 *   kept by   note                 the current row is in (`currentRegionOf`)
 *   iad       "leaving for fra"    iad
 *   iad       "gone to fra"        fra
 *   fra       "here, from iad"     fra
 */
import {
  currentRegionOf,
  areAboutSameMachine as isSameMachine,
  regionOfCreation,
  type RegionNote,
} from "./move-notes.js";
import type { RegionMachines } from "./region-machines.js";
import { isLastSurvivingArrival } from "./surviving-arrival.js";

/**
 * `responses` hold each region's rows of the app. `notes` are all regions' notes for the id, latest first. Ids can be
 * reused, so some notes may concern other machines.
 */
export function isCurrentRow(
  rowRegion: string,
  id: string,
  notes: readonly RegionNote[],
  responses: readonly RegionMachines[],
): boolean {
  const ownNote = notes.find(({ region: keptBy }) => keptBy === rowRegion);
  // A row that moves in always gets a note, so a row without one was created in this region.
  if (ownNote === undefined) return isStillWhereCreated(rowRegion, notes);

  const latest = notes.find(({ note }) => isSameMachine(ownNote.note, note));
  if (latest === undefined || currentRegionOf(latest) === rowRegion) return true;
  // The latest note places the machine elsewhere, so this row is a duplicate. The one exception is a cancelled move
  // after which the other rows were deleted: hiding this row too would leave the machine listed nowhere.
  return isLastSurvivingArrival(ownNote, id, notes, responses);
}

function isStillWhereCreated(rowRegion: string, notes: readonly RegionNote[]): boolean {
  const latest = notes.find((note) => regionOfCreation(note) === rowRegion);
  return latest === undefined || currentRegionOf(latest) === rowRegion;
}
