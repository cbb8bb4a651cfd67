/**
 * Tells apart machines that have had the same id, so that a move never deletes a new machine as another's leftover.
 *
 * When `m1` moves from iad to fra, each region writes a note: iad "gone to fra", and fra "here, from iad". A
 * `MachineAt` is what one region has for an id: at most one `row`, and at most one `note`. The functions here match a
 * note with another note, with its own region's row, and with any region's row.
 */
import { isSameLife, type MoveNote, type RegionNote, originOf } from "@patina/endpoints";
import { isExpired, isUnfinished, type StoredNote, type MachineAt, visibleNote } from "./in-region.js";

/** A region that has a note for the id. `region` is its own name, and `note.region` is the other end of the move. */
export type NotedAt = MachineAt & RegionNote;

export function isNoted(place: MachineAt): place is NotedAt {
  return place.note !== undefined;
}

/** Whether two notes are about the same machine. */
export function isSameMachine(a: NotedAt, b: NotedAt): boolean {
  // All notes about a machine repeat the time (`life`) and the source region (`origin`) of its first move.
  const bothNameFirstMove = a.note.life !== undefined && b.note.life !== undefined;
  if (bothNameFirstMove) return isSameLife(a.note, b.note) && a.note.origin === b.note.origin;
  return matchesWithoutFirstMove(a, b);
}

/** Notes of earlier releases lack `life`. They match if they are the two ends of one move, or have the same app. */
function matchesWithoutFirstMove(a: NotedAt, b: NotedAt): boolean {
  const pointAtEachOther = a.note.region === b.region && b.note.region === a.region;
  const isSameMove = a.note.number === b.note.number && pointAtEachOther;
  return isSameMove || isSameApp(appOfNote(a), appOfNote(b));
}

/** Whether the region has an unfinished move of the machine that `noted` is about. */
export function hasUnfinishedNoteAbout(place: MachineAt, noted: NotedAt): boolean {
  if (!isNoted(place)) return false;
  return isSameMachine(place, noted) && isUnfinished(place.note);
}

/** Whether the region's note is about the row that it has now. */
export function hasNotedRow(place: MachineAt): boolean {
  if (place.row === undefined || !isNoted(place)) return false;
  if (!isSameApp(appOfNote(place), place.app)) return false;
  // A note expires a week after its move has finished. If the machine has left, a new one may then reuse the id.
  const isIdReusable = place.note.state === "gone" && hasExpired(place);
  return !isIdReusable;
}

/** Like `hasNotedRow`, but false once the note has expired. The row's next move then counts as its first. */
export function hasUnexpiredNotedRow(place: MachineAt): boolean {
  return isNoted(place) && hasNotedRow(place) && !hasExpired(place);
}

/** Whether one region's row is the machine that a note, possibly in another region, is about. */
export function isRowOf(rowRegion: MachineAt, noteRegion: NotedAt): boolean {
  if (rowRegion.row === undefined) return false;
  // If the row has a note of its own, compare the two notes.
  if (isNoted(rowRegion) && hasNotedRow(rowRegion)) {
    if (isSameMachine(rowRegion, noteRegion)) return true;
    if (!hasExpired(rowRegion)) return false;
    // The row's own note has expired, so the row is treated as if it had none.
  }
  // A moved row always arrives together with a note, so only the machine's original row can lack one.
  return isRowFromBeforeFirstMove(rowRegion, noteRegion);
}

/**
 * Suppose that `m1` first moved out of iad at 10:00, and iad now has a row `m1`. If that row was written at 09:00, it
 * is the original, which a restore has brought back. If it was written at 11:00, it is another machine.
 */
function isRowFromBeforeFirstMove(rowRegion: MachineAt, noteRegion: NotedAt): boolean {
  const isInFirstRegion = originOf(noteRegion) === rowRegion.region;
  // Notes of earlier releases have no `life`, so the time at which the note was written is used instead.
  const firstMoveMs = noteRegion.note.life ?? noteRegion.notedMs ?? Infinity;
  const rowWrittenMs = rowRegion.writtenMs ?? 0;
  return isInFirstRegion && isSameApp(rowRegion.app, appOfNote(noteRegion)) && rowWrittenMs <= firstMoveMs;
}

// Helpers that read a note's app and age.

/** An undefined app is unknown, and matches any other. */
export function isSameApp(a: string | undefined, b: string | undefined): boolean {
  return a === undefined || b === undefined || a === b;
}

/** Notes of earlier releases name no app, so the row's app is used for them. */
export function appOfNote({ noteApp, app }: MachineAt): string | undefined {
  return noteApp === undefined || noteApp === "" ? app : noteApp;
}

/** The note together with its app, and the time at which it was written. */
export function storedNoteAt({ note, noteApp = "", notedMs = 0 }: NotedAt): StoredNote {
  return { note, app: noteApp, atMs: notedMs };
}

export function hasExpired(noted: NotedAt): boolean {
  return isExpired(storedNoteAt(noted), noted.nowMs ?? 0);
}

/** The note as lookups see it now: without the fields that have expired, or undefined if all of it has. */
export function visibleNoteAt(noted: NotedAt): MoveNote | undefined {
  return visibleNote(storedNoteAt(noted), noted.nowMs ?? 0);
}
