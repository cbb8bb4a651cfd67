/**
 * Decides whether rows and move notes with the same id describe the same machine, and provides accessors for the notes.
 *
 * When `m1` moves from iad to fra, iad notes "gone to fra", and fra notes "here, from iad". Suppose that iad later has
 * a row `m1` again. A leftover of the moved machine must be deleted, but a new machine that reuses the id must be kept.
 */
import type { MoveNote, RegionNote } from "@patina/endpoints";
import { areEndsOfOneMove, isRowFromBeforeFirstMove, isSameFirstMove, namesFirstMove } from "./first-move.js";
import { isExpired, isUnfinished, type StoredNote, type MachineAt, visibleNote } from "./in-region.js";

/** A place that has a note. A place (`MachineAt`) is one region's row and note for a machine id. */
export type PlaceWithNote = MachineAt & RegionNote;

export function hasMoveNote(place: MachineAt): place is PlaceWithNote {
  return place.note !== undefined;
}

/** Whether two app names match. Undefined means that the app is unknown, and matches every name. */
export function isSameApp(a: string | undefined, b: string | undefined): boolean {
  return a === undefined || b === undefined || a === b;
}

/**
 * Returns the app whose machine the note describes. Earlier releases recorded none, so the default is the row's app.
 */
export function appOfNote({ noteApp, app }: MachineAt): string | undefined {
  return noteApp === undefined || noteApp === "" ? app : noteApp;
}

/** The note together with its app, and the time at which it was written. */
export function storedNoteAt({ note, noteApp = "", notedMs = 0 }: PlaceWithNote): StoredNote {
  return { note, app: noteApp, atMs: notedMs };
}

/** A note expires a week after its move has finished. */
export function hasNoteExpired(notePlace: PlaceWithNote): boolean {
  return isExpired(storedNoteAt(notePlace), notePlace.nowMs ?? 0);
}

/** Returns the note without its expired fields, or undefined if the whole note has expired. */
export function visibleNoteAt(notePlace: PlaceWithNote): MoveNote | undefined {
  return visibleNote(storedNoteAt(notePlace), notePlace.nowMs ?? 0);
}

/** Whether two regions' notes are about the same machine. */
export function isSameMachine(a: PlaceWithNote, b: PlaceWithNote): boolean {
  // A note identifies its machine by when and where that machine first moved.
  if (namesFirstMove(a.note) && namesFirstMove(b.note)) return isSameFirstMove(a.note, b.note);
  // Earlier releases did not record the first move. Their notes match if they describe one move, or name the same app.
  return areEndsOfOneMove(a, b) || isSameApp(appOfNote(a), appOfNote(b));
}

/** Whether the note in `place` shows an unfinished move, and is about the same machine as the note in `notePlace`. */
export function hasUnfinishedNoteAbout(place: MachineAt, notePlace: PlaceWithNote): boolean {
  if (!hasMoveNote(place)) return false;
  return isSameMachine(place, notePlace) && isUnfinished(place.note);
}

/** Whether the place has a row, and the place's own note is about that row's machine. */
export function hasRowMatchingNote(place: MachineAt): boolean {
  if (place.row === undefined || !hasMoveNote(place)) return false;
  if (!isSameApp(appOfNote(place), place.app)) return false;
  // Once "gone to fra" has expired, iad may give the id to a new machine.
  const isIdReusable = place.note.state === "gone" && hasNoteExpired(place);
  return !isIdReusable;
}

/** Like `hasRowMatchingNote`, but the note must not have expired, whatever its state. */
export function hasRowWithUnexpiredNote(place: MachineAt): boolean {
  return hasMoveNote(place) && hasRowMatchingNote(place) && !hasNoteExpired(place);
}

/** Whether the row in `rowPlace` (say iad) belongs to the machine that the note in `notePlace` (say fra) is about. */
export function hasRowOfSameMachine(rowPlace: MachineAt, notePlace: PlaceWithNote): boolean {
  if (rowPlace.row === undefined) return false;
  // If iad has a note about its row, compare that note with fra's.
  if (hasMoveNote(rowPlace) && hasRowMatchingNote(rowPlace)) {
    if (isSameMachine(rowPlace, notePlace)) return true;
    // Different first moves normally mean different machines. But an expired note is forgotten: if `m1` came to iad in
    // May and leaves in July, July is recorded as its first move. So an expired note proves nothing.
    if (!hasNoteExpired(rowPlace)) return false;
  }
  // iad has no valid note about its row. A moved row always arrives with a note, so this row can match only if it is
  // the original from before the first move. Suppose that fra's note says that `m1` first left iad at 10:00. A row
  // written in iad at 09:00 is that machine, and a row written at 11:00 is a new machine.
  return isSameApp(rowPlace.app, appOfNote(notePlace)) && isRowFromBeforeFirstMove(rowPlace, notePlace);
}
