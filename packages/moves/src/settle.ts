/**
 * Plans how to finish or cancel ("settle") a machine's move between regions after an interruption or a restore. It
 * works from each region's row and move note. A "life" is one machine from its creation to its deletion, and its "head"
 * is its latest note.
 *
 * An old row is deleted only after the new region has itself shown either the new row, or the note of a finished move
 * whose row was deleted there. Every other unclear case is left to the operator.
 */
import { homeOf, isOpenHere, originOf } from "@patina/endpoints";
import { isUnfinished, type MachineAt } from "./in-region.js";
import {
  appOfNote,
  firstNote,
  hasNotedRow,
  hasUnexpiredNotedRow,
  isNoted,
  isOneLife,
  hasExpired,
  isRowOf,
  isSameApp,
  type MoveStep,
  type NotedAt,
  noteOf,
  stepAt,
  Survey,
  visibleNoteAt,
} from "./survey.js";

interface Stepping {
  readonly kind: "step";
  readonly step: MoveStep;
}

export type Settling =
  | Stepping
  /** Several regions have different machines with this id. */
  | { readonly kind: "ambiguous"; readonly regions: readonly string[] }
  /** The region has another app's machine with this id, or still needs that app's note. */
  | { readonly kind: "occupied"; readonly region: string }
  /** `region` has an old row, and the new one was deleted in `home` before the move had ended. `revival` makes the old row count again. */
  | { readonly kind: "orphaned"; readonly region: string; readonly home: string; readonly revival: MoveStep }
  /** The next step depends on a region that has not answered. */
  | { readonly kind: "unread" };

/**
 * Returns the next step, or else what keeps a move open. Returns undefined if all moves of this id are finished.
 * `isWhole` means that `places` covers every region of the fleet.
 */
export function planSettling(places: readonly MachineAt[], isWhole: boolean): Settling | undefined {
  const survey = new Survey(places, isWhole);
  const moved = survey.machines().filter(hasUnexpiredNotedRow);
  // One row can have moved to two regions, if a restore brought it back after the first move.
  const twins = moved.filter((one) => moved.some((other) => other !== one && other.app === one.app));
  const regions = twins.map(({ region }) => region);
  return settleLives(survey, survey.heads()) ?? (twins.length > 0 ? { kind: "ambiguous", regions } : undefined);
}

/** Settles each life according to its head's state. Returns the first possible step, or else the first obstacle. */
export function settleLives(survey: Survey, heads: readonly NotedAt[]): Settling | undefined {
  const settlers = { leaving: cancel, gone: recoverArrival, here: finishMove };
  // Handle arrivals that a region has lost first, because any new note in that region would hide the loss.
  const ordered = heads.toSorted((a, b) => Number(survey.isLost(b)) - Number(survey.isLost(a)));
  const outcomes = ordered.flatMap((head) => settlers[head.note.state](survey, head) ?? []);
  return outcomes.find(({ kind }) => kind === "step") ?? outcomes[0];
}

export function step(next: MoveStep): Stepping {
  return { kind: "step", step: next };
}

/** The machine has not arrived at its destination, so it stays where it is. */
function cancel(survey: Survey, head: NotedAt): Settling {
  const isUnread = survey.at(head.note.region) === undefined && !survey.isWhole;
  return isUnread ? { kind: "unread" } : stay(survey, head, head, head.note.region);
}

/** Makes the row of `place` the one that counts. A `stay` step writes only a note, which names `from` as the source. */
export function stay(survey: Survey, head: NotedAt, place: MachineAt, from: string): Stepping {
  const note = { ...noteOf(head, survey.nextNumber, "here", from), open: true } as const;
  return step({ ...stepAt(place, appOfNote(head)), kind: "stay", note });
}

/**
 * Repeats an arrival that the new region has lost, through a restore or with the disk of the only agent that had it.
 * The old region's note has a copy of the row.
 */
function recoverArrival(survey: Survey, head: NotedAt): Settling | undefined {
  const { number, region, row } = head.note;
  const home = survey.at(region);
  const app = appOfNote(head);
  if (home === undefined || !survey.isLost(head)) return undefined;
  // An expired note matters only if the new region still has an unfinished note about the same machine.
  if (hasExpired(head) && !(isNoted(home) && isOneLife(home, head) && isUnfinished(home.note))) return undefined;
  const note = { ...noteOf(head, number, "here", head.region), open: true } as const;
  // The region had no row when the machine arrived, so one from before then has returned with the restore.
  const isStale = isSameApp(home.app, app) && (home.writtenMs ?? Infinity) < (head.notedMs ?? 0);
  if (home.row === undefined || isStale || isRowOf(home, head)) {
    // Restore the row from the copy. Without a valid copy, only the note is restored.
    const isCopied = row !== undefined && !hasExpired(head);
    return step({
      ...stepAt(home, app),
      ...(isCopied ? { kind: "arrive", row, note: { ...note, copied: home.nowMs ?? 0 } } : { kind: "stay", note }),
    });
  }
  // Another app now uses the id, which is a conflict only if there is a copy to restore.
  if (!isSameApp(home.app, app)) return row === undefined ? undefined : { kind: "occupied", region };
  // Its worker has written the row again, which is newer than the copy.
  return step({ ...stepAt(home, app), kind: "stay", note });
}

/**
 * Finishes a move whose machine has arrived. Other regions delete their old rows and note where it went, and then the
 * move is closed.
 */
function finishMove(survey: Survey, head: NotedAt): Settling | undefined {
  const others = survey.places.filter((place) => place !== head);
  const oldRowPlace = others.find((place) => isRowOf(place, head));
  // A note without `life` is from an earlier release, and is not taken as proof that its move finished.
  const isFinished = head.note.life !== undefined && head.note.open !== true;
  // Two moves are open, and the later one's row was deleted. Endpoint lists already show the other row, so keep it.
  if (
    oldRowPlace !== undefined &&
    isNoted(oldRowPlace) &&
    isOpenHere(oldRowPlace) &&
    isOpenHere(head) &&
    !hasNotedRow(head)
  )
    return stay(survey, head, oldRowPlace, head.region);
  // The new row was deleted before the move finished, so the old row may be the machine's only one.
  if (oldRowPlace !== undefined && !hasNotedRow(head) && !isFinished)
    return {
      kind: "orphaned",
      region: oldRowPlace.region,
      home: head.region,
      revival: stay(survey, head, oldRowPlace, head.region).step,
    };
  // Two concurrent moves may have got the same number. A new note with a higher number resolves the contradiction.
  const rival = survey.notes.find(
    (it) =>
      it.note.number === head.note.number &&
      isOneLife(it, head) &&
      it.note.state !== "leaving" &&
      homeOf(it) !== head.region,
  );
  if (rival !== undefined) return stay(survey, head, head, head.note.region);
  if (oldRowPlace !== undefined) return depart(head, oldRowPlace, "depart");
  const unaware = others.find((place) => lacksGoneNote(survey, place, head));
  if (unaware !== undefined) return depart(head, unaware, "stay");
  // A new machine has reused the id in the first region. If the moved machine is gone, a note of its own makes the new
  // one visible.
  const hidden = others.find((place) => isMistakenForOldRow(place, head));
  if (hidden !== undefined && hasNotedRow(head)) return { kind: "ambiguous", regions: [hidden.region, head.region] };
  if (hidden !== undefined) {
    const note = firstNote(hidden, survey.nextNumber, "here", hidden.region);
    return step({ ...stepAt(hidden, hidden.app), kind: "stay", note });
  }
  // Only closing the move remains. That needs every region, because an unread one may still have an old row.
  const { open, ...closed } = head.note;
  if (open !== true) return undefined;
  return survey.isWhole ? step({ ...stepAt(head, appOfNote(head)), kind: "stay", note: closed }) : { kind: "unread" };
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
  const copy = row !== undefined && isSameApp(app, head.app) && { row };
  return step({
    ...stepAt(place, app),
    kind,
    note: { ...noteOf(head, head.note.number, "gone", head.region), ...copy },
  });
}

/**
 * Whether a region without the machine's row lacks the note that keeps an old worker, or a delayed move, from creating
 * one.
 */
function lacksGoneNote(survey: Survey, place: MachineAt, head: NotedAt): boolean {
  if (isNoted(place) && isOneLife(place, head) && isUnfinished(place.note)) return true;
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
