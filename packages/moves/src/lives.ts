/**
 * Decides which rows and move notes are about the same machine. A region has at most one row and one note per machine
 * id, but ids can be reused. A "life" is one machine from its creation to its deletion. Its notes all have the same
 * `life` (the time of its first move) and `origin` (the region that it first left).
 *
 * For example, `m1` moves from iad to fra at 10:00. If iad later has a row `m1` without a note, a row written at 09:00
 * is the moved machine's old row, which a restore has brought back. A row written at 11:00 is another machine.
 *
 * A `MachineAt`, or "place", is one region's row and note. A finished move's note expires after a week.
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

/** The note as the region's responses include it now. */
export function visibleNoteAt(noted: NotedAt): MoveNote | undefined {
  return visibleNote(storedNoteAt(noted), noted.nowMs ?? 0);
}

/**
 * Whether two notes are about the same machine. Notes of earlier releases are matched by their app, or as the two
 * halves of one move.
 */
export function isSameMachine(a: NotedAt, b: NotedAt): boolean {
  if (a.note.life !== undefined && b.note.life !== undefined)
    return isSameLife(a.note, b.note) && a.note.origin === b.note.origin;
  const isSameMove = a.note.number === b.note.number && a.note.region === b.region && b.note.region === a.region;
  return isSameMove || isSameApp(appOfNote(a), appOfNote(b));
}

/** Whether the region's note is about the row that it has now. */
export function hasNotedRow(place: MachineAt): boolean {
  if (place.row === undefined || !isNoted(place) || !isSameApp(appOfNote(place), place.app)) return false;
  // `gone` says that the machine has left this region. Once that note has expired, a new machine may reuse the id.
  const isIdReusable = place.note.state === "gone" && hasExpired(place);
  return !isIdReusable;
}

/** Like `hasNotedRow`, but false once the note has expired. The row's next move then begins a new life. */
export function hasUnexpiredNotedRow(place: MachineAt): boolean {
  return isNoted(place) && hasNotedRow(place) && !hasExpired(place);
}

/**
 * Whether the region's row belongs to this note's life. A row without a note does only if it is in the first region,
 * and predates the first move.
 */
export function isRowOf(place: MachineAt, noted: NotedAt): boolean {
  if (isNoted(place) && hasNotedRow(place) && isSameMachine(place, noted)) return true;
  if (hasUnexpiredNotedRow(place)) return false; // The row's own note shows that it is another machine.
  // Notes of earlier releases have no `life`, so the time at which the note was written is used instead.
  const firstMoveMs = noted.note.life ?? noted.notedMs ?? Infinity;
  const predatesFirstMove = (place.writtenMs ?? 0) <= firstMoveMs;
  const isAtOrigin = originOf(noted) === place.region && isSameApp(place.app, appOfNote(noted));
  return place.row !== undefined && isAtOrigin && predatesFirstMove;
}

/** Whether the region has an unfinished move of the machine that `noted` is about. */
export function hasUnfinishedNoteAbout(place: MachineAt, noted: NotedAt): boolean {
  if (!isNoted(place)) return false;
  return isSameMachine(place, noted) && isUnfinished(place.note);
}
