/**
 * Plans the next step for a machine that has arrived in its new region. `head` is that region's row and move note,
 * which is the machine's latest note, and stays `open` until the move is finished. After a move from iad to fra, the
 * first of these cases that applies gives the plan:
 *
 * 1. fra's row was deleted during the move, so iad's old row may be the machine's only one, and must not be deleted.
 * 2. A concurrent move has got the same note number. fra writes a higher number to resolve the contradiction.
 * 3. iad still has the old row. It deletes the row, and notes that the machine is `gone` (a `depart` step).
 * 4. iad lacks only that note, and writes it (a `stay` step, which changes no row).
 * 5. A new machine has reused the id in iad, and is mistaken for the old row.
 * 6. Nothing else remains, so fra closes its note.
 *
 * An ordinary move needs only cases 3 and 6. `hasNotedRow` says that a region has the row that its note is about.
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

/** Returns undefined if the move is finished. */
export function finishMove(survey: Survey, head: NotedAt): Settling | undefined {
  const others = survey.places.filter((place) => place !== head);
  const oldRowPlace = others.find((place) => isRowOf(place, head));
  if (oldRowPlace !== undefined && wasDeletedDuringMove(head)) return keepOldRow(survey, head, oldRowPlace);
  if (survey.notes.some((other) => contradicts(other, head)))
    return keepMachineAt(survey, head, head, head.note.region);
  if (oldRowPlace !== undefined) return depart(head, oldRowPlace, "depart");
  const unaware = others.find((place) => lacksGoneNote(survey, place, head));
  if (unaware !== undefined) return depart(head, unaware, "stay");
  const hidden = others.find((place) => isMistakenForOldRow(place, head));
  if (hidden !== undefined) return revealNewMachine(survey, head, hidden);
  return closeMove(survey, head);
}

function wasDeletedDuringMove(head: NotedAt): boolean {
  // A note without `life` is from an earlier release, and is not taken as proof that its move finished.
  const isFinished = head.note.life !== undefined && head.note.open !== true;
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
 * Records in `place` that the machine has gone, with a copy of its row. A copy is made only while the move is open, so
 * a closed move is reopened first. The new region's note then outlives the copy, and a missing note proves that the
 * arrival was lost.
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
  return place.region === visibleOrigin(head) && (!isNoted(place) || hasExpired(place));
}

/**
 * Whether a new machine in the first region is hidden from endpoint lists, because it is taken for the moved machine's
 * old row.
 */
function isMistakenForOldRow(place: MachineAt, head: NotedAt): boolean {
  const isAtOrigin = place.region === visibleOrigin(head) && isSameApp(place.app, appOfNote(head));
  return isAtOrigin && place.row !== undefined && !hasUnexpiredNotedRow(place);
}

/** The region in which the machine's life began, for as long as responses still include it. */
function visibleOrigin(head: NotedAt): string | undefined {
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
