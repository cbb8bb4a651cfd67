/**
 * Decides whether rows and move notes with the same id describe the same machine, and provides accessors for the notes.
 *
 * When `m1` moves from iad to fra, iad notes "gone to fra", and fra notes "here, from iad". Suppose that iad later has
 * a row `m1` again. A leftover of the moved machine must be deleted, but a new machine that reuses the id must be kept.
 *
 * Every note about a machine therefore repeats when it first moved (`life`) and from where (`origin`). Notes of earlier
 * releases lack both.
 */
import { areAboutSameMachine, type MoveNote, type RegionNote, regionOfCreation } from "@patina/endpoints";
import { isExpired, isUnfinished, type MachineAt, type StoredNote, visibleNote } from "./in-region.ts";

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

export function storedNoteAt({ note, noteApp = "", notedMs = 0 }: PlaceWithNote): StoredNote {
  return { note, app: noteApp, atMs: notedMs };
}

export function hasNoteExpired(notePlace: PlaceWithNote): boolean {
  return isExpired(storedNoteAt(notePlace), notePlace.nowMs ?? 0);
}

export function visibleNoteAt(notePlace: PlaceWithNote): MoveNote | undefined {
  return visibleNote(storedNoteAt(notePlace), notePlace.nowMs ?? 0);
}

export function isSameMachine(a: PlaceWithNote, b: PlaceWithNote): boolean {
  if (a.note.life !== undefined && b.note.life !== undefined)
    return areAboutSameMachine(a.note, b.note) && a.note.origin === b.note.origin;
  // Earlier releases did not record the first move. Their notes match if they describe one move, or name the same app.
  return areEndsOfOneMove(a, b) || isSameApp(appOfNote(a), appOfNote(b));
}

/** Matches iad's "move 2, gone to fra" with fra's "move 2, here from iad", even if they name no first move. */
function areEndsOfOneMove(a: RegionNote, b: RegionNote): boolean {
  // `a.region` stores the note, and `a.note.region` is the other end of the move.
  const pointAtEachOther = a.note.region === b.region && b.note.region === a.region;
  return a.note.number === b.note.number && pointAtEachOther;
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
  // the original from before the first move.
  return isSameApp(rowPlace.app, appOfNote(notePlace)) && isRowFromBeforeFirstMove(rowPlace, notePlace);
}

/**
 * Suppose that a note says that `m1` first moved out of iad at 10:00, and iad now has a row `m1`. If that row was
 * written at 09:00, it is the original, which a restore has brought back. If at 11:00, it is another machine.
 */
function isRowFromBeforeFirstMove(withRow: MachineAt, withNote: MachineAt & RegionNote): boolean {
  const isInFirstRegion = regionOfCreation(withNote) === withRow.region;
  // For a note of an earlier release, the time at which it was written is used instead.
  const firstMoveMs = withNote.note.life ?? withNote.notedMs ?? Infinity;
  const rowWrittenMs = withRow.writtenMs ?? 0;
  return isInFirstRegion && rowWrittenMs <= firstMoveMs;
}
