/**
 * When a machine moves between regions, both regions record the move in a note, from which lookups decide which
 * region's row counts. This file says whether lookups still depend on a note, so that it must not be overwritten.
 */
import { isRecentMove, isUnfinished } from "./in-region.js";
import { type NotedAt, storedNoteAt, visibleNoteAt } from "./lives.js";

/** `place` is one region with its note. `allNotes` has every region's note for the same machine id. */
export function isNeededByLookups(place: NotedAt, allNotes: readonly NotedAt[]): boolean {
  // The note is needed during its move, and for ten minutes afterwards.
  if (isUnfinished(place.note)) return true;
  const regionClockMs = place.nowMs ?? Infinity; // If the region has not reported its time, the note counts as old.
  if (isRecentMove(storedNoteAt(place), regionClockMs)) return true;

  // If a machine moves from iad to fra and on to syd, the later notes still name iad as its `origin`. That field is
  // visible to lookups for a week after the first move, and they need iad's note for as long.
  return allNotes.some((noted) => visibleNoteAt(noted)?.origin === place.region);
}
