/**
 * Plans the next step for a machine that has arrived in its new region. Regions share no transaction, so each records
 * its part of a move in a numbered note, and the note with the highest number says whose row counts.
 *
 * Suppose that a machine has moved from iad to fra. Both regions now have a row, and fra has the latest note, which is
 * still `open`. Normally two steps remain. First iad deletes its old row, and notes that the machine is `gone` (a
 * `depart` step). Then fra closes its note (a `stay` step, which changes no row). The other cases below deal with
 * deletions, concurrent moves and reused ids.
 *
 * A "place" is one region's row and note for the machine's id. `hasNotedRow` says that it has the row that its note is
 * about.
 */
import { homeOf, isOpenHere, originOf } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";
import {
  appOfNote,
  hasNotedRow,
  hasUnexpiredNotedRow,
  isNoted,
  isSameMachine,
  hasExpired,
  isRowOf,
  isSameApp,
  type NotedAt,
  visibleNoteAt,
  hasUnfinishedNoteAbout,
} from "./lives.js";
import type { Settling } from "./settling.js";
import { firstNote, followingNote, stepAt, keepMachineAt, step } from "./steps.js";
import type { Survey } from "./survey.js";

/**
 * Returns undefined if the move is finished. `survey` has the places of all regions that answered, and `head` is
 * fra's. A note names the other end of its move, so `head.region` is fra, and `head.note.region` is iad.
 */
export function finishMove(survey: Survey, head: NotedAt): Settling | undefined {
  const others = survey.places.filter((place) => place !== head);
  const oldRowPlace = others.find((place) => isRowOf(place, head));
  // If fra's row was deleted during the move, iad's old row may be the machine's only one, and must not be deleted.
  if (oldRowPlace !== undefined && wasDeletedDuringMove(head)) return keepOldRow(survey, head, oldRowPlace);
  // If a concurrent move has got the same note number, fra overrules it by writing a higher number.
  if (survey.notes.some((other) => contradicts(other, head)))
    return keepMachineAt(survey, head, head, head.note.region);
  if (oldRowPlace !== undefined) return depart(head, oldRowPlace, "depart");

  // No old row is left, but iad may still lack its `gone` note, or may have reused the id for a new machine.
  const unaware = others.find((place) => lacksGoneNote(survey, place, head));
  if (unaware !== undefined) return depart(head, unaware, "stay");
  const hidden = others.find((place) => isMistakenForOldRow(place, head));
  if (hidden !== undefined) return revealNewMachine(survey, head, hidden);
  return closeMove(survey, head);
}

function wasDeletedDuringMove(head: NotedAt): boolean {
  // A note from an earlier release is not taken as proof that its move finished.
  const isFromEarlierRelease = head.note.life === undefined;
  const isFinished = !isFromEarlierRelease && head.note.open !== true;
  return !hasNotedRow(head) && !isFinished;
}

function keepOldRow(survey: Survey, head: NotedAt, oldRowPlace: MachineAt): Settling {
  const revival = keepMachineAt(survey, head, oldRowPlace, head.region);
  // If the old row's own arrival is still open too, endpoint lists already show that row, so it can simply stay.
  const isOldArrivalOpen = isNoted(oldRowPlace) && isOpenHere(oldRowPlace);
  if (isOldArrivalOpen && isOpenHere(head)) return revival;
  // Otherwise an operator must say whether the machine is still running.
  return { kind: "orphaned", region: oldRowPlace.region, home: head.region, revival: revival.step };
}

/** Whether a note with the same number says that the same machine has moved to a different region. */
function contradicts(other: NotedAt, head: NotedAt): boolean {
  if (other.note.number !== head.note.number || !isSameMachine(other, head)) return false;
  return other.note.state !== "leaving" && homeOf(other) !== head.region;
}

/**
 * Writes the `gone` note in `place`, with a copy of the machine's new row.
 *
 * A copy in iad without a note in fra must prove that fra has lost the arrival, so fra's note must not expire before
 * the copy does. A note expires a week after it is closed, so a closed move is reopened before the copy is made.
 */
function depart(head: NotedAt, place: MachineAt, kind: "depart" | "stay"): Settling {
  const row = hasNotedRow(head) ? head.row : undefined;
  if (row !== undefined && head.note.open !== true)
    return step({ ...stepAt(head, head.app), kind: "stay", note: { ...head.note, open: true } });
  const app = kind === "depart" ? place.app : appOfNote(head);
  const goneNote = followingNote(head, head.note.number, "gone", head.region);
  const includesCopy = row !== undefined && isSameApp(app, head.app);
  return step({ ...stepAt(place, app), kind, note: includesCopy ? { ...goneNote, row } : goneNote });
}

/**
 * Whether a region without the machine's row lacks the note that keeps an old worker, or a delayed move, from creating
 * one.
 */
function lacksGoneNote(survey: Survey, place: MachineAt, head: NotedAt): boolean {
  if (hasUnfinishedNoteAbout(place, head)) return true;
  // Leave the region alone if the app has another machine with this id there, or if its present note is still needed.
  if (place.row !== undefined && isSameApp(place.app, appOfNote(head))) return false;
  if (hasExpired(head) || hasNotedRow(place) || survey.isReserved(place, appOfNote(head))) return false;
  // Only two regions need the note: the source of the last move, and the machine's first region.
  if (place.region === head.note.region) return (place.note?.number ?? 0) < head.note.number;
  return place.region === firstRegionOf(head) && (!isNoted(place) || hasExpired(place));
}

/**
 * Whether a new machine in the first region is hidden from endpoint lists, because it is taken for the moved machine's
 * old row.
 */
function isMistakenForOldRow(place: MachineAt, head: NotedAt): boolean {
  const isInFirstRegion = place.region === firstRegionOf(head) && isSameApp(place.app, appOfNote(head));
  return isInFirstRegion && place.row !== undefined && !hasUnexpiredNotedRow(place);
}

/** The machine's first region, before any move. Undefined once the new region's responses no longer name it. */
function firstRegionOf(head: NotedAt): string | undefined {
  const note = visibleNoteAt(head);
  return note && originOf({ region: head.region, note });
}

/** A note of its own makes the new machine visible. If the moved machine still exists, an operator must choose. */
function revealNewMachine(survey: Survey, head: NotedAt, hidden: MachineAt): Settling {
  if (hasNotedRow(head)) return { kind: "ambiguous", regions: [hidden.region, head.region] };
  const note = firstNote(hidden, survey.nextNumber, "here", hidden.region);
  return step({ ...stepAt(hidden, hidden.app), kind: "stay", note });
}

function closeMove(survey: Survey, head: NotedAt): Settling | undefined {
  const { open, ...closed } = head.note;
  if (open !== true) return undefined;
  if (!survey.isWhole) return { kind: "unread" }; // A region that has not answered may still have an old row.
  return step({ ...stepAt(head, appOfNote(head)), kind: "stay", note: closed });
}
