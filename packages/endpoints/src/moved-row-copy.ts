/**
 * Keeps a machine listed just after it has moved between regions, say from iad to fra. An agent may hold a new response
 * from iad and an old one from fra, so that neither has the machine's row. For this case, iad's response has a note,
 * "gone to fra", with a copy of the row. This file decides whether to list that copy.
 */
import { isSameLife as isSameMachine, type RegionNote } from "./move-notes.js";
import type { RegionMachines } from "./region-machines.js";
import { hasRow } from "./surviving-arrival.js";

/** `source` holds the note with the copy. `notes` are all regions' notes for the machine's id, latest first. */
export function isCopyNeeded(
  source: RegionNote,
  id: string,
  notes: readonly RegionNote[],
  responses: readonly RegionMachines[],
): boolean {
  const { state, region: destination, number: moveNumber, late: shouldBeIndexed } = source.note;
  if (state !== "gone") return false;
  // A later note makes the copy obsolete, unless it is about another machine that has reused the id.
  const latest = notes.find(({ note }) => isSameMachine(source.note, note));
  if (latest !== source) return false;

  const destinationResponse = responses.find(({ region }) => region === destination);
  // Agents ask only the regions that the global index lists for the app. At first, the index may merely lag. Once it
  // has had time to list the destination, a missing response means that the app no longer runs there.
  if (destinationResponse === undefined) return shouldBeIndexed !== true;

  // If the destination's response already knows of this move or a later one, its own rows decide.
  const destinationNote = notes.find(({ region: keptBy }) => keptBy === destination)?.note;
  if ((destinationNote?.number ?? 0) >= moveNumber) return false;
  return !hasRow(destinationResponse, id);
}
