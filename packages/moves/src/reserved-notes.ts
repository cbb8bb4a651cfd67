/**
 * When a machine moves between regions, both regions store a note, such as "m1 has gone to fra", from which lookups
 * tell where it runs. A region has only one note per machine id, but the apps `shop` and `blog` can each have an `m1`.
 * This file keeps a move of blog's `m1` from overwriting a note that shop still needs.
 */
import type { MachineAt } from "./in-region.js";
import { appOfNote, hasNoteExpired, hasMoveNote, isSameApp, type PlaceWithNote } from "./lives.js";
import { isNeededByLookups } from "./needed-notes.js";

/** The notes about one machine id. Each entry has a `note`, and the `region` that stores it. */
interface NotesOfId {
  readonly allNotes: readonly PlaceWithNote[];
  /**
   * The source region's note for each move that the destination has lost. For example, iad says "gone to fra", but a
   * restore has removed fra's note of the arrival.
   */
  readonly movesToRepeat: readonly PlaceWithNote[];
}

/** Whether another app's move forbids `app` to write a note in a region. `target` has that region's current note. */
export function isReservedForOtherApp(
  target: MachineAt,
  app: string | undefined,
  { allNotes, movesToRepeat }: NotesOfId,
): boolean {
  // Suppose that fra has lost the arrival of shop's `m1`. The only evidence is that iad says "gone to fra" while fra
  // has no note as new as iad's. If blog wrote a note in either region, shop's move would never be repeated.
  for (const source of movesToRepeat) {
    // `source` is where the move began, and `source.note.region` is its destination.
    const startsOrEndsAtTarget = source === target || source.note.region === target.region;
    if (startsOrEndsAtTarget && isUnexpiredNoteOfOtherApp(source, app)) return true;
  }
  if (!hasMoveNote(target)) return false; // There is no note to overwrite.
  // Lookups need a note during its move and for ten minutes afterwards, or up to a week in the machine's first region.
  return isUnexpiredNoteOfOtherApp(target, app) && isNeededByLookups(target, allNotes);
}

/** A note expires a week after its move has finished, and then reserves nothing. */
function isUnexpiredNoteOfOtherApp(noted: PlaceWithNote, app: string | undefined): boolean {
  return !isSameApp(appOfNote(noted), app) && !hasNoteExpired(noted);
}
