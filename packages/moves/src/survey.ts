/**
 * Interprets the rows and move notes that the regions have for one machine id, so that the next step of a move can be
 * planned. An id can be reused, so rows and notes are grouped into "lives", each of which is one machine from its
 * creation to its deletion. The file also has the functions that build notes and steps. `move-notes.ts` in the
 * `endpoints` package describes the protocol.
 */
import {
  homeOf,
  isSameLife,
  latestFirst,
  type MachineRow,
  type MoveNote,
  type RegionNote,
  originOf,
} from "@patina/endpoints";
import {
  isExpired,
  isRecentMove,
  isUnfinished,
  type StoredNote,
  type MachineAt,
  type RowRead,
  visibleNote,
} from "./in-region.js";

/** One transaction in `region`. It is rejected if that region's row or note has changed since it was read. */
export type MoveStep = {
  readonly region: string;
  readonly note: MoveNote;
  readonly app: string | undefined;
  /** The row on which the step was planned, or null if the region had none. */
  readonly read: RowRead;
} & (
  | { /** These change the note only. */ readonly kind: "leave" | "stay" }
  | { readonly kind: "arrive"; readonly row: MachineRow }
  | { /** Deletes the row. */ readonly kind: "depart" }
);

/** A region that has a note for the id. `region` is its own name, and `note.region` is the other end of the move. */
export type NotedAt = MachineAt & RegionNote;

export class Survey {
  readonly places: readonly MachineAt[];
  /** Every region of the fleet has answered. */
  readonly isWhole: boolean;
  /** The regions that have a note, with the latest note first. */
  readonly notes: readonly NotedAt[];

  constructor(places: readonly MachineAt[], isWhole: boolean) {
    this.places = places;
    this.isWhole = isWhole;
    this.notes = places.filter(isNoted).sort(latestFirst);
  }

  at(region: string | undefined): MachineAt | undefined {
    return this.places.find((place) => place.region === region);
  }

  get nextNumber(): number {
    return (this.notes[0]?.note.number ?? 0) + 1;
  }

  /** The latest note of each life, the oldest life first. */
  heads(): NotedAt[] {
    return this.notes.filter((noted) => this.notes.find((it) => isOneLife(noted, it)) === noted).reverse();
  }

  /** The regions whose row is a current machine, rather than the leftover of a move. */
  machines(): MachineAt[] {
    return this.places.filter((place) => {
      const latest = this.notes.find((noted) => isRowOf(place, noted));
      // `homeOf` is the region in which the machine counts according to the note.
      return place.row !== undefined && (latest === undefined || homeOf(latest) === place.region);
    });
  }

  /** Whether the region to which a machine has gone has no note of its arrival. */
  isLost({ note }: RegionNote): boolean {
    const home = this.at(note.region);
    return note.state === "gone" && home !== undefined && (home.note?.number ?? 0) < note.number;
  }

  /**
   * Whether another app still needs this region's note. A region has only one note per id, which may be replaced only
   * if no endpoint list and no open move depends on it.
   */
  isReserved(place: MachineAt, app: string | undefined): boolean {
    const isOfOtherApp = (noted: NotedAt): boolean => !isSameApp(appOfNote(noted), app) && !hasExpired(noted);
    // Both ends of a lost arrival are reserved until the arrival has been repeated.
    const lost = this.heads().filter((head) => isOfOtherApp(head) && this.isLost(head));
    if (lost.some((head) => head === place || head.note.region === place.region)) return true;
    if (!isNoted(place) || !isOfOtherApp(place)) return false;
    if (isUnfinished(place.note) || isRecentMove(storedNoteAt(place), place.nowMs ?? Infinity)) return true;
    // The note is also needed while any response names this region as a machine's first region.
    return this.notes.some((it) => visibleNoteAt(it)?.origin === place.region);
  }
}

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

function storedNoteAt({ note, noteApp = "", notedMs = 0 }: NotedAt): StoredNote {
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
export function isOneLife(a: NotedAt, b: NotedAt): boolean {
  if (a.note.life !== undefined && b.note.life !== undefined)
    return isSameLife(a.note, b.note) && a.note.origin === b.note.origin;
  const isPair = a.note.number === b.note.number && a.note.region === b.region && b.note.region === a.region;
  return isPair || isSameApp(appOfNote(a), appOfNote(b));
}

/** Whether the region's note is about the row that it has now. */
export function hasNotedRow(place: MachineAt): boolean {
  if (place.row === undefined || !isNoted(place) || !isSameApp(appOfNote(place), place.app)) return false;
  return place.note.state !== "gone" || !hasExpired(place);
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
  if (isNoted(place) && hasNotedRow(place) && isOneLife(place, noted)) return true;
  if (hasUnexpiredNotedRow(place)) return false;
  // A note's `life` is the time at which the machine's first move began.
  const predatesFirstMove = (place.writtenMs ?? 0) <= (noted.note.life ?? noted.notedMs ?? Infinity);
  const isAtOrigin = originOf(noted) === place.region && isSameApp(place.app, appOfNote(noted));
  return place.row !== undefined && isAtOrigin && predatesFirstMove;
}

/** A further note of the same life. */
export function noteOf(noted: RegionNote, number: number, state: MoveNote["state"], region: string): MoveNote {
  const { life, origin } = noted.note;
  return { number, state, region, ...(life !== undefined && { life }), ...(origin !== undefined && { origin }) };
}

/** The first note of a life. */
export function firstNote(place: MachineAt, number: number, state: MoveNote["state"], region: string): MoveNote {
  const life = Math.max(place.nowMs ?? 0, place.writtenMs ?? 0);
  return { number, state, region, life, ...(state === "leaving" && { origin: place.region }) };
}

/** The part of a step that says where it is taken, and on which row it depends. Workers may update a row while it moves. */
export function stepAt(place: MachineAt, app: string | undefined, mayChange = hasNotedRow(place)) {
  const { region, row, writtenMs } = place;
  const read: RowRead = row === undefined ? null : { app: place.app ?? "", ...(!mayChange && { writtenMs }) };
  return { region, app, read };
}
