/**
 * Tells apart machines that have had the same id, so that a move never deletes a new machine as another's leftover.
 *
 * When `m1` moves from iad to fra, each region writes a note: iad "gone to fra", and fra "here, from iad". A "place"
 * (`MachineAt`) is what one region has for an id: at most one `row` with its `app`, and one `note` with its `noteApp`.
 */
import type { MoveNote, RegionNote } from "@patina/endpoints";
import { areEndsOfOneMove, isRowFromBeforeFirstMove, isSameFirstMove, namesFirstMove } from "./first-move.js";
import { isExpired, isUnfinished, type StoredNote, type MachineAt, visibleNote } from "./in-region.js";

/** A place that has a note. */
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

/** The note together with its app, and the time at which it was written. */
export function storedNoteAt({ note, noteApp = "", notedMs = 0 }: NotedAt): StoredNote {
  return { note, app: noteApp, atMs: notedMs };
}

/** A note expires a week after its move has finished. */
export function hasExpired(noted: NotedAt): boolean {
  return isExpired(storedNoteAt(noted), noted.nowMs ?? 0);
}

/** The note as lookups see it now: without the fields that have expired, or undefined if all of it has. */
export function visibleNoteAt(noted: NotedAt): MoveNote | undefined {
  return visibleNote(storedNoteAt(noted), noted.nowMs ?? 0);
}

// Are two notes about the same machine?

export function isSameMachine(a: NotedAt, b: NotedAt): boolean {
  // A note identifies its machine by when and where that machine first moved.
  if (namesFirstMove(a.note) && namesFirstMove(b.note)) return isSameFirstMove(a.note, b.note);
  // Notes of earlier releases do not, so weaker evidence has to do.
  return areEndsOfOneMove(a, b) || isSameApp(appOfNote(a), appOfNote(b));
}

/** Whether the region has an unfinished move of the machine that `noted` is about. */
export function hasUnfinishedNoteAbout(place: MachineAt, noted: NotedAt): boolean {
  if (!isNoted(place)) return false;
  return isSameMachine(place, noted) && isUnfinished(place.note);
}

// Is a region's note about the row that the same region has now?

export function hasNotedRow(place: MachineAt): boolean {
  if (place.row === undefined || !isNoted(place)) return false;
  if (!isSameApp(appOfNote(place), place.app)) return false;
  // Once "gone to fra" has expired, iad may give the id to a new machine.
  const isIdReusable = place.note.state === "gone" && hasExpired(place);
  return !isIdReusable;
}

/** Like `hasNotedRow`, but false once the note has expired. The row's next move then counts as its first. */
export function hasUnexpiredNotedRow(place: MachineAt): boolean {
  return isNoted(place) && hasNotedRow(place) && !hasExpired(place);
}

// Is a note in any region about a given region's row?

export function isRowOf(rowPlace: MachineAt, notePlace: NotedAt): boolean {
  if (rowPlace.row === undefined) return false;
  // If the row has a note of its own, compare the two notes. A mismatch is final unless the row's note has expired.
  if (isNoted(rowPlace) && hasNotedRow(rowPlace)) {
    if (isSameMachine(rowPlace, notePlace)) return true;
    if (!hasExpired(rowPlace)) return false;
  }
  // A moved row always arrives together with a note, so only the machine's original row can lack one.
  return isSameApp(rowPlace.app, appOfNote(notePlace)) && isRowFromBeforeFirstMove(rowPlace, notePlace);
}
