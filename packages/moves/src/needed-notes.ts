/**
 * When the machine `m1` moves from iad to fra, iad stores the note "gone to fra", and fra stores "here, from iad".
 * Lookups use these notes to decide which region's row counts. A region has only one note per machine id, so this file
 * says whether a note is still needed, or may be overwritten when another app's `m1` moves in.
 */
import { isRecentMove, isUnfinished } from "./in-region.js";
import { type NotedAt, storedNoteAt, visibleNoteAt } from "./lives.js";

/** `place` is one region with its note. `allNotes` has every region's note for the same machine id. */
export function isNeededByLookups(place: NotedAt, allNotes: readonly NotedAt[]): boolean {
  // The note is needed during its move. It is also needed for ten minutes after it was stored, because lookups may
  // still be using responses from before the move.
  if (isUnfinished(place.note)) return true;
  const regionClockMs = place.nowMs ?? Infinity; // If the region has not reported its time, the note counts as old.
  if (isRecentMove(storedNoteAt(place), regionClockMs)) return true;

  // The note of the machine's first region, iad, is needed for longer. Even after a further move to syd, the other
  // notes refer to iad as the `origin`. That ends a week after the first move, when `visibleNoteAt` omits the field.
  return allNotes.some((noted) => visibleNoteAt(noted)?.origin === place.region);
}
