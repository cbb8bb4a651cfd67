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
import type { MachineRow } from "./labels.js";
import type { RegionMachines } from "./region-machines.js";

export interface MoveNote {
  /** Higher than that of every earlier move of this id. */
  readonly number: number;
  readonly state: "leaving" | "gone" | "here";
  /** The other end of the move: fra in iad's note, and iad in fra's. */
  readonly region: string;
  /**
   * In a `gone` note, a copy of the destination's row. It serves readers that have no response from there yet, and
   * restores the row if the destination loses it.
   */
  readonly row?: MachineRow;
  /**
   * Tells the machine from a later one that reuses its id. The value is when the machine's first move began, by its
   * first region's clock. Notes of earlier releases lack this field, and match every machine with the id.
   */
  readonly life?: number;
  /** The machine's first region. In any other region, the row has arrived together with a note. */
  readonly origin?: string;
  /** The move is unfinished: another region may still have an old row, so this note must not expire. */
  readonly open?: true;
  /**
   * When the row was restored from the copy, after its region had lost it. The row lacks all changes since its move.
   */
  readonly copied?: number;
  /**
   * Set once the move is old enough for the global index, which lists each app's regions, to know of it.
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

/** The region whose row counts, if this is the latest note. */
export function homeOf({ region: storedIn, note }: RegionNote): string {
  return note.state === "gone" ? note.region : storedIn;
}

/** Whether the machine has arrived in the note's region, and the move has not been closed yet. */
export function isOpenHere({ note }: RegionNote): boolean {
  return note.state === "here" && note.open === true;
}

/** Whether two notes with the same machine id are about the same machine. */
export function isSameLife(a: MoveNote, b: MoveNote): boolean {
  return a.life === undefined || b.life === undefined || a.life === b.life;
}

/** The machine's first region. A note of an earlier release reveals it only for a first move. */
export function originOf({ region: storedIn, note }: RegionNote): string | undefined {
  const isFirstMoveOfEarlierRelease = note.life === undefined && note.number <= 1;
  if (!isFirstMoveOfEarlierRelease) return note.origin;
  // The machine started at the source of that move, which is the other region if the note says `here`.
  return note.state === "here" ? note.region : storedIn;
}

/**
 * Removes `late` from all notes, for a reader that cannot reach the index. Such a reader cannot tell whether the app
 * still runs at a move's destination, so it must keep using the copy in `row`.
 */
export function withTrustedCopies<T extends Pick<RegionMachines, "moves">>(response: T): T {
  if (response.moves === undefined) return response;
  const notes = Object.entries(response.moves).map(([id, originalNote]) => {
    const { late: _, ...note } = originalNote;
    return [id, note] as const;
  });
  return { ...response, moves: Object.fromEntries(notes) };
}
