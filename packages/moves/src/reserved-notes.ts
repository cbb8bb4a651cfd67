/**
 * When a machine moves between regions, both regions store a note, such as "m1 has gone to fra", from which lookups
 * tell where it runs. A region has only one note per machine id, but the apps `shop` and `blog` can each have an `m1`.
 * This file keeps a move of blog's `m1` from overwriting a note that shop still needs.
 */
import type { MachineAt } from "./in-region.js";
import { appOfNote, hasExpired, isNoted, isSameApp, type NotedAt } from "./lives.js";
import { isNeededByLookups } from "./needed-notes.js";

/** The notes about one machine id. Each entry has a `note`, and the `region` that stores it. */
interface NotesOfId {
  readonly allNotes: readonly NotedAt[];
  /**
   * If iad says "gone to fra", but fra has no note of the arrival, for example after a restore, the move must be
   * repeated. This list then has iad's note.
   */
  readonly movesToRepeat: readonly NotedAt[];
}

/** `target` is the region in which `app` wants to write a note, with the note that is already there, if any. */
export function isReservedForOtherApp(
  target: MachineAt,
  app: string | undefined,
  { allNotes, movesToRepeat }: NotesOfId,
): boolean {
  // A move that must be repeated is recognised only by the mismatch between its two regions' notes. A new note at
  // either end would hide that mismatch.
  for (const source of movesToRepeat) {
    // `source` is where the move began, and `source.note.region` is its destination.
    const startsOrEndsAtTarget = source === target || source.note.region === target.region;
    if (startsOrEndsAtTarget && isUnexpiredNoteOfOtherApp(source, app)) return true;
  }
  if (!isNoted(target)) return false; // There is no note to overwrite.
  // Lookups need a note during its move, and for ten minutes afterwards. If the machine first ran in `target`, they
  // also need that note for as long as any of `allNotes` names `target` as the machine's origin.
  return isUnexpiredNoteOfOtherApp(target, app) && isNeededByLookups(target, allNotes);
}

/** A note expires a week after its move has finished, and then reserves nothing. */
function isUnexpiredNoteOfOtherApp(noted: NotedAt, app: string | undefined): boolean {
  return !isSameApp(appOfNote(noted), app) && !hasExpired(noted);
}
