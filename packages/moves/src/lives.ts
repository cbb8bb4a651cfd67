/**
 * Tells apart machines that have had the same id, so that a move never deletes a new machine as another's leftover.
 *
 * When `m1` moves from iad to fra, each region writes a note: iad "gone to fra", and fra "here, from iad". If iad later
 * has a row `m1` again, that is either a leftover of the moved machine, or a new machine that reuses the id.
 */
import type { MoveNote, RegionNote } from "@patina/endpoints";
import { areEndsOfOneMove, isRowFromBeforeFirstMove, isSameFirstMove, namesFirstMove } from "./first-move.js";
import { isExpired, isUnfinished, type StoredNote, type MachineAt, visibleNote } from "./in-region.js";

/**
 * A place (`MachineAt`) is what one region has for a machine id: at most one `row` with its `app`, and one `note` with
 * its `noteApp`. This type is a place that does have a note.
 */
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
export function hasExpired(notePlace: NotedAt): boolean {
  return isExpired(storedNoteAt(notePlace), notePlace.nowMs ?? 0);
}

/** The note as lookups see it now: without the fields that have expired, or undefined if all of it has. */
export function visibleNoteAt(notePlace: NotedAt): MoveNote | undefined {
  return visibleNote(storedNoteAt(notePlace), notePlace.nowMs ?? 0);
}

/** Whether two regions' notes are about the same machine. */
export function isSameMachine(a: NotedAt, b: NotedAt): boolean {
  // A note identifies its machine by when and where that machine first moved.
  if (namesFirstMove(a.note) && namesFirstMove(b.note)) return isSameFirstMove(a.note, b.note);
  // Notes of earlier releases lack that. They match if they describe the same move, or at least name the same app.
  return areEndsOfOneMove(a, b) || isSameApp(appOfNote(a), appOfNote(b));
}

/** Whether the region has an unfinished move of the machine that `notePlace` is about. */
export function hasUnfinishedNoteAbout(place: MachineAt, notePlace: NotedAt): boolean {
  if (!isNoted(place)) return false;
  return isSameMachine(place, notePlace) && isUnfinished(place.note);
}

/** Whether the region has both a row and a note, and they are about the same machine. */
export function hasNotedRow(place: MachineAt): boolean {
  if (place.row === undefined || !isNoted(place)) return false;
  if (!isSameApp(appOfNote(place), place.app)) return false;
  // Once "gone to fra" has expired, iad may give the id to a new machine.
  const isIdReusable = place.note.state === "gone" && hasExpired(place);
  return !isIdReusable;
}

/** Like `hasNotedRow`, but false for any expired note. The machine is then treated as if it had never moved. */
export function hasUnexpiredNotedRow(place: MachineAt): boolean {
  return isNoted(place) && hasNotedRow(place) && !hasExpired(place);
}

/** Whether one region's row, say iad's `m1`, is the machine that a note in any region, say fra, is about. */
export function isRowOf(rowPlace: MachineAt, notePlace: NotedAt): boolean {
  if (rowPlace.row === undefined) return false;
  // If iad has a note about its row, compare that note with fra's.
  if (isNoted(rowPlace) && hasNotedRow(rowPlace)) {
    if (isSameMachine(rowPlace, notePlace)) return true;
    // The notes disagree, so these are two machines, unless iad's note has expired. A machine that moves again after
    // that records a new "first move", so fra's newer note could be about the same machine.
    if (!hasExpired(rowPlace)) return false;
  }
  // A moved row always arrives with a note, so a row without a valid note can only be the original. If fra's note says
  // that `m1` first left iad at 10:00, a row written in iad at 09:00 is that machine, but one from 11:00 is a new one.
  return isSameApp(rowPlace.app, appOfNote(notePlace)) && isRowFromBeforeFirstMove(rowPlace, notePlace);
}
