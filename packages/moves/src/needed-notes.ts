/**
 * Decides whether lookups still need a region's note about a moved machine. When `m1` moves from iad to fra, iad notes
 * "gone to fra", and fra notes "here, from iad". Lookups read these notes to choose between the two regions' rows. A
 * region stores only one note per id, so moving another app's `m1` would overwrite the note.
 */
import { isRecentMove, isUnfinished } from "./in-region.js";
import { type PlaceWithNote, storedNoteAt, visibleNoteAt } from "./lives.js";

/** Whether lookups need the note in `place`, which is one region. `allNotes` has every region's note for that id. */
export function isNeededByLookups(place: PlaceWithNote, allNotes: readonly PlaceWithNote[]): boolean {
  // Lookups need a note until its move has finished. They also need a note for ten minutes after it was written,
  // because they may still be using responses from before the move.
  if (isUnfinished(place.note)) return true;
  const regionClockMs = place.nowMs ?? Infinity; // If the region has not reported its time, the note counts as old.
  if (isRecentMove(storedNoteAt(place), regionClockMs)) return true;

  // For a week after a machine's first move, its notes name the region where it was created (`origin`), say iad. During
  // that week, lookups would mistake a new `m1` in iad for the old row, and hide it. iad's own note prevents that.
  return allNotes.some((notePlace) => visibleNoteAt(notePlace)?.origin === place.region);
}
