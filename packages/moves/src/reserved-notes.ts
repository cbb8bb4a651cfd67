/**
 * Keeps one app's move from overwriting another app's move note. Two apps can both have a machine `m1`, but a region
 * has only one note per machine id. A `MachineAt` is one region's row and note for the id, and a `NotedAt` is one that
 * does have a note.
 */
import type { MachineAt } from "./in-region.js";
import { appOfNote, hasExpired, isNoted, isSameApp, type NotedAt } from "./lives.js";
import { isNeededByLookups } from "./needed-notes.js";

interface NotesOfId {
  readonly allNotes: readonly NotedAt[];
  /** The notes such as "gone to fra" whose destination has lost the machine's arrival, for example in a restore. */
  readonly movesToRepeat: readonly NotedAt[];
}

/** Whether `app` must not write a note in the `target` region. */
export function isReservedForOtherApp(
  target: MachineAt,
  app: string | undefined,
  { allNotes, movesToRepeat }: NotesOfId,
): boolean {
  // A new note at either end of such a move would hide that it must be repeated.
  for (const source of movesToRepeat) {
    const startsOrEndsHere = source === target || source.note.region === target.region;
    if (startsOrEndsHere && isValidNoteOfOtherApp(source, app)) return true;
  }
  if (!isNoted(target)) return false;
  return isValidNoteOfOtherApp(target, app) && isNeededByLookups(target, allNotes);
}

/** A note expires a week after its move has finished, and then reserves nothing. */
function isValidNoteOfOtherApp(noted: NotedAt, app: string | undefined): boolean {
  return !isSameApp(appOfNote(noted), app) && !hasExpired(noted);
}
