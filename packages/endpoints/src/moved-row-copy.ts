/**
 * Keeps a machine listed just after it has moved between regions, say from iad to fra. An agent may hold a new response
 * from iad and an old one from fra, so that neither has the machine's row. For this case, iad's response has a note,
 * "gone to fra", with a copy of the row. This file decides whether to list that copy.
 */
import { isSameLife as isSameMachine, type RegionNote } from "./move-notes.js";
import type { RegionMachines } from "./region-machines.js";
import { hasRow } from "./surviving-arrival.js";

/**
 * In the example, `source` is `{ region: "iad", note: { state: "gone", region: "fra", … } }`. `notes` are all regions'
 * notes for the machine's id, latest first. Each move of an id has a higher number than the one before.
 */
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
  // There is no response from fra if the global index does not list the app there. Just after the move, the index may
  // merely lag, so the copy is needed. Once the note is old enough to be marked `late`, the app must have left fra.
  if (destinationResponse === undefined) return shouldBeIndexed !== true;

  // With a response from fra, the copy is needed only if that response predates the move, and lacks the row.
  const destinationNote = notes.find(({ region: keptBy }) => keptBy === destination)?.note;
  if ((destinationNote?.number ?? 0) >= moveNumber) return false;
  return !hasRow(destinationResponse, id);
}
