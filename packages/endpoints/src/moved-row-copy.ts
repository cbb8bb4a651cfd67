/**
 * Keeps a machine listed just after it has moved between regions, say from iad to fra. An agent may hold a new response
 * from iad and an old one from fra, so that neither has the machine's row. For this case, iad's response has a note,
 * "gone to fra", with a copy of the row. This file decides whether to list that copy.
 */
import { areAboutSameMachine as isSameMachine, type RegionNote } from "./move-notes.js";
import type { RegionMachines } from "./region-machines.js";
import { hasRow } from "./surviving-arrival.js";

/**
 * Whether to list the copy in `source`, which is iad's note "gone to fra". `notes` are all regions' notes for the
 * machine's id, latest first.
 */
export function isCopyNeeded(
  source: RegionNote,
  id: string,
  notes: readonly RegionNote[],
  responses: readonly RegionMachines[],
): boolean {
  const { state, region: destination, number: moveNumber, late: shouldBeIndexed } = source.note;
  if (state !== "gone") return false;
  // The copy is obsolete if the machine has a later note. Ignore notes about other machines that have used the id.
  const latest = notes.find(({ note }) => isSameMachine(source.note, note));
  if (latest !== source) return false;

  const destinationResponse = responses.find(({ region }) => region === destination);
  // The agent has no response from fra if the global index does not list the app in fra. Just after the move, the index
  // may merely lag, so the copy is needed. Later, the index has had time to catch up (`shouldBeIndexed`). The app must
  // then have left fra, so the copy is obsolete.
  if (destinationResponse === undefined) return shouldBeIndexed !== true;

  // fra has responded. Moves are numbered in order, so a note with at least this number shows that fra's response
  // already covers the move. An older response needs the copy, unless that response has the row.
  const destinationNote = notes.find(({ region: keptBy }) => keptBy === destination)?.note;
  if ((destinationNote?.number ?? 0) >= moveNumber) return false;
  return !hasRow(destinationResponse, id);
}
