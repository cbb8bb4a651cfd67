/**
 * Defines the notes that record a machine's move between regions. Regions share no transaction, so for a while both
 * have a row for the machine. Each keeps a note beside its row, and changes the two atomically. From iad to fra:
 *
 *   step     iad                          fra
 *   leave    row, "leaving for fra"       –
 *   arrive   row, "leaving for fra"       row, "here, from iad", open
 *   depart   no row, "gone to fra"        row, "here, from iad", open
 *   close    no row, "gone to fra"        row, "here, from iad"
 *
 * The machine's latest note says which region's row counts. A reader therefore finds the machine exactly once, even if
 * it combines an old response from one region with a new response from another.
 */
import type { MachineRow } from "./labels.ts";

export interface MoveNote {
  /** The move's number, which is higher than that of every earlier move of this machine id. */
  readonly number: number;
  readonly state: "leaving" | "gone" | "here";
  /** The other end of the move: fra in iad's note, and iad in fra's. */
  readonly region: string;
  /**
   * A copy of fra's row, in iad's `gone` note. A reader uses the copy until it has a new response from fra. The copy
   * also restores the row if fra loses it.
   */
  readonly row?: MachineRow;
  /**
   * The time at which the machine's first move began, by its first region's clock. It distinguishes the machine from a
   * later machine with the same id. Notes of earlier releases lack this field, and match every machine with the id.
   */
  readonly life?: number;
  /** The machine's first region. In any other region, the row has arrived together with a note. */
  readonly origin?: string;
  /** The move is unfinished: another region may still have an old row, so this note must not expire. */
  readonly open?: true;
  /** Set if fra lost its row: the time at which it was restored from iad's copy, which lacks all later changes. */
  readonly copied?: number;
  /**
   * Set once the move is old enough for the index to know of it.
   *
   * Suppose that iad says "gone to fra", but the index does not list fra. Just after the move, the index may merely
   * lag, so a reader uses the copy in `row`. Once the note is `late`, the app must have stopped running in fra, so the
   * reader ignores the copy.
   */
  readonly late?: true;
}

/** Move notes by machine id. */
export type Moves = Readonly<Record<string, MoveNote>>;

export interface RegionNote {
  /** The region that stores the note, whereas `note.region` is the other end of the move. */
  readonly region: string;
  readonly note: MoveNote;
}

/** Orders the notes of one move: the destination's note is later than the source's. */
const RANKS: Readonly<Record<MoveNote["state"], number>> = { leaving: 0, gone: 1, here: 2 };

/**
 * Sorts notes with the latest first. Two moves can get the same number if the agent that recorded the first move died
 * before replicating it. The regions' names then break the tie, so that all readers agree.
 */
export function latestFirst(a: RegionNote, b: RegionNote): number {
  const byMove = b.note.number - a.note.number;
  const byProgress = RANKS[b.note.state] - RANKS[a.note.state];
  return byMove || byProgress || (a.region < b.region ? -1 : 1);
}

/** Returns the region whose row counts, given the machine's latest note. */
export function currentRegionOf({ region: storedIn, note }: RegionNote): string {
  return note.state === "gone" ? note.region : storedIn;
}

/** Whether the machine has arrived in the region that stores the note, and the move is still open. */
export function isUnfinishedArrival({ note }: RegionNote): boolean {
  return note.state === "here" && note.open === true;
}

/** Whether two notes with the same machine id are about the same machine. */
export function areAboutSameMachine(a: MoveNote, b: MoveNote): boolean {
  return a.life === undefined || b.life === undefined || a.life === b.life;
}

/** Returns the machine's first region. Earlier releases omit `origin`, which can be inferred only for a first move. */
export function regionOfCreation({ region: storedIn, note }: RegionNote): string | undefined {
  const isFirstMoveOfEarlierRelease = note.life === undefined && note.number <= 1;
  if (!isFirstMoveOfEarlierRelease) return note.origin;
  // If the first move went from iad to fra, the result is iad. fra's `here` note names iad, and iad stores any other.
  return note.state === "here" ? note.region : storedIn;
}

/**
 * Removes `late` from all notes, for a reader that cannot reach the global index. That reader cannot tell whether the
 * app still runs in fra, so it must keep using the copy in `row`.
 */
export function withTrustedCopies<T extends { readonly moves?: Moves }>(response: T): T {
  if (response.moves === undefined) return response;
  const notes = Object.entries(response.moves).map(([id, originalNote]) => {
    const { late: _, ...note } = originalNote;
    return [id, note] as const;
  });
  return { ...response, moves: Object.fromEntries(notes) };
}
