/**
 * Tells apart machines that have had the same id, so that a move never deletes a new machine as another's leftover.
 *
 * When `m1` moves from iad to fra at 10:00, each region writes a note: iad "gone to fra", and fra "here, from iad". All
 * notes about this machine, including those of later moves, have the time and the source of its first move:
 * `{ life: 10:00, origin: "iad" }`. Suppose that iad later has a row `m1` without a note. If the row was written at
 * 09:00, it is the old row, which a restore has brought back. If it was written at 11:00, it is another machine.
 *
 * A `MachineAt`, or "place", is what one region has for an id: at most one row and one note, each with its own app and
 * write time. A note expires a week after its move has finished.
 */
import { isSameLife, type MoveNote, type RegionNote, originOf } from "@patina/endpoints";
import { isExpired, isUnfinished, type StoredNote, type MachineAt, visibleNote } from "./in-region.js";

/** A region that has a note for the id. `region` is its own name, and `note.region` is the other end of the move. */
export type NotedAt = MachineAt & RegionNote;

export function isNoted(place: MachineAt): place is NotedAt {
  return place.note !== undefined;
}

/** An undefined app is unknown, and matches any other. */
export function isSameApp(a: string | undefined, b: string | undefined): boolean {
  return a === undefined || b === undefined || a === b;
}

/** Notes of earlier releases name no app, so the row's app is used for them. */
export function appOfNote({ noteApp, app }: MachineAt): string | undefined {
  return noteApp === undefined || noteApp === "" ? app : noteApp;
}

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

/** Whether two notes are about the same machine. */
export function isSameMachine(a: NotedAt, b: NotedAt): boolean {
  const bothNameFirstMove = a.note.life !== undefined && b.note.life !== undefined;
  if (bothNameFirstMove) return isSameLife(a.note, b.note) && a.note.origin === b.note.origin;
  // Notes of earlier releases lack `life`. They match if they are the two ends of one move, or have the same app.
  const pointAtEachOther = a.note.region === b.region && b.note.region === a.region;
  const isSameMove = a.note.number === b.note.number && pointAtEachOther;
  return isSameMove || isSameApp(appOfNote(a), appOfNote(b));
}

/** Whether the region's note is about the row that it has now. */
export function hasNotedRow(place: MachineAt): boolean {
  if (place.row === undefined || !isNoted(place) || !isSameApp(appOfNote(place), place.app)) return false;
  // `gone` says that the machine has left this region. Once that note has expired, a new machine may reuse the id.
  const isIdReusable = place.note.state === "gone" && hasExpired(place);
  return !isIdReusable;
}

/** Like `hasNotedRow`, but false once the note has expired. The row's next move then counts as its first. */
export function hasUnexpiredNotedRow(place: MachineAt): boolean {
  return isNoted(place) && hasNotedRow(place) && !hasExpired(place);
}

/** Whether the row in `place` is the machine that the note in `noted`, which may be another region, is about. */
export function isRowOf(place: MachineAt, noted: NotedAt): boolean {
  if (place.row === undefined) return false;
  // The row's own note is the best evidence. Once expired, it can still confirm a match, but cannot rule one out.
  if (isNoted(place) && hasNotedRow(place)) {
    if (isSameMachine(place, noted)) return true;
    if (!hasExpired(place)) return false;
  }
  return isRowFromBeforeFirstMove(place, noted);
}

/** A row always arrives together with a note, so only the machine's original row can lack one. */
function isRowFromBeforeFirstMove(place: MachineAt, noted: NotedAt): boolean {
  const isInFirstRegion = originOf(noted) === place.region;
  // Notes of earlier releases have no `life`, so the time at which the note was written is used instead.
  const firstMoveMs = noted.note.life ?? noted.notedMs ?? Infinity;
  const rowWrittenMs = place.writtenMs ?? 0;
  return isInFirstRegion && isSameApp(place.app, appOfNote(noted)) && rowWrittenMs <= firstMoveMs;
}

/** Whether the region has an unfinished move of the machine that `noted` is about. */
export function hasUnfinishedNoteAbout(place: MachineAt, noted: NotedAt): boolean {
  if (!isNoted(place)) return false;
  return isSameMachine(place, noted) && isUnfinished(place.note);
}
