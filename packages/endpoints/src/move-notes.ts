/**
 * Decides in which region a machine is listed while it moves between regions. The two regions share no transaction, so
 * for a while both have a row for the machine. Each region keeps a note about the move beside its row, and changes the
 * two atomically:
 *
 *   step     source                            destination
 *   leave    row, note `leaving`               –
 *   arrive   row, note `leaving`               row, note `here`, open
 *   depart   no row, note `gone` with a copy   row, note `here`, open
 *   close    no row, note `gone` with a copy   row, note `here`
 *
 * A note applies to one "life" of a machine, from its creation to its deletion, and not to a later machine that reuses
 * the id. Among the notes of one life, the highest number says which region's row counts. A reader therefore finds the
 * machine exactly once, even if it combines an old response from one region with a new response from another.
 */
import type { DownWorkers, MachineRow, RegionMachines } from "./judge.js";

export interface MoveNote {
  /** Higher than that of every earlier move of this id. */
  readonly number: number;
  readonly state: "leaving" | "gone" | "here";
  /** The destination, or for `here` the source. */
  readonly region: string;
  /**
   * A copy of the machine's row at the destination. It serves readers that have no response from that region yet, and
   * restores the row if the destination loses it.
   */
  readonly row?: MachineRow;
  /** When the first move of this life began, by the clock of `origin`. Notes of earlier releases lack it, and match every life. */
  readonly life?: number;
  /** The region in which the life began. Only there has its row ever been without a note. */
  readonly origin?: string;
  /** The move is unfinished: another region may still have an old row, so this note must not expire. */
  readonly open?: true;
  /**
   * When the row was restored from the copy, after its region had lost it. The row lacks all changes since its move.
   */
  readonly copied?: number;
  /**
   * Set only in responses, once the index has had time to list the destination. If the index still does not list it,
   * the app no longer runs there.
   */
  readonly late?: true;
}

/** Move notes by machine id. */
export type Moves = Readonly<Record<string, MoveNote>>;

export interface LocatedMachine {
  readonly region: string;
  readonly row: MachineRow;
  readonly hosts: DownWorkers | undefined;
}

export interface RegionNote {
  /** The region that has the note. */
  readonly region: string;
  readonly note: MoveNote;
}

/** Lists every machine exactly once, with the region in which it counts. The regions' order is kept. */
export function placesOf(regions: readonly RegionMachines[]): readonly LocatedMachine[] {
  const notes = notesById(regions);
  const places = regions.flatMap(({ region, instances, hosts }) =>
    instances.flatMap((row) => {
      const id = String(row["id"]);
      return isCurrentRow(region, id, notes.get(id), regions) ? [{ region, row, hosts }] : [];
    }),
  );
  const copies = [...notes].flatMap(([id, machineNotes]) =>
    machineNotes.flatMap((noted) => {
      const { row, region } = noted.note;
      return row !== undefined && isCopyNeeded(noted, id, machineNotes, regions)
        ? [{ region, row, hosts: undefined }]
        : [];
    }),
  );
  return copies.length === 0 ? places : [...places, ...copies];
}

/**
 * Removes `late` from all notes, so that their copies stay listed. A reader that cannot reach the index needs this,
 * because it cannot conclude from a missing region that the machine is gone.
 */
export function withTrustedCopies<T extends Pick<RegionMachines, "moves">>(part: T): T {
  if (part.moves === undefined) return part;
  const notes = Object.entries(part.moves).map(([id, originalNote]) => {
    const { late: _, ...note } = originalNote;
    return [id, note] as const;
  });
  return { ...part, moves: Object.fromEntries(notes) };
}

/** Groups all regions' notes by machine id, with the latest note first. */
function notesById(regions: readonly RegionMachines[]): ReadonlyMap<string, readonly RegionNote[]> {
  const notes = new Map<string, RegionNote[]>();
  for (const { region, moves = {} } of regions)
    for (const [id, note] of Object.entries(moves))
      notes.set(id, [...(notes.get(id) ?? []), { region, note }].sort(latestFirst));
  return notes;
}

/** Whether this region's row is the one to list, given all notes about the machine's id. */
function isCurrentRow(
  region: string,
  id: string,
  notes: readonly RegionNote[] | undefined,
  regions: readonly RegionMachines[],
): boolean {
  if (notes === undefined) return true;
  const regionNote = notes.find((it) => it.region === region);
  // Find the latest note about the life of this row. A row without a note can only belong to a life that began in its
  // own region.
  const latest = notes.find((it) =>
    regionNote === undefined ? originOf(it) === region : isSameLife(regionNote.note, it.note),
  );
  if (latest === undefined || homeOf(latest) === region) return true;
  // A region that has not learnt of a cancellation lets the app create the row again. An open move whose own row has
  // been deleted must therefore not hide the machine's arrival in another region.
  const isDeleted = (it: RegionNote): boolean =>
    isOpenHere(it) &&
    !hasRow(
      regions.find((part) => part.region === it.region),
      id,
    );
  return (
    regionNote !== undefined &&
    isOpenHere(regionNote) &&
    notes.find((it) => isSameLife(regionNote.note, it.note) && !isDeleted(it)) === regionNote
  );
}

/** Whether the machine has arrived in the note's region, and the move has not been closed yet. */
export function isOpenHere({ note }: RegionNote): boolean {
  return note.state === "here" && note.open === true;
}

function hasRow(part: RegionMachines | undefined, id: string): boolean {
  return part?.instances.some((row) => String(row["id"]) === id) === true;
}

/** Whether to list the copy in a note, because it is all that the reader knows of the machine in its new region. */
function isCopyNeeded(
  noted: RegionNote,
  id: string,
  notes: readonly RegionNote[],
  regions: readonly RegionMachines[],
): boolean {
  const { note } = noted;
  // Only the latest note of a life counts, and only if it says that the machine has left.
  if (note.state !== "gone" || notes.find((it) => isSameLife(note, it.note)) !== noted) return false;
  const destination = regions.find(({ region }) => region === note.region);
  // The destination has not responded. With `late`, that is because the app no longer runs there.
  if (destination === undefined) return note.late !== true;
  // If the destination's response already knows of this move or a later one, its own rows decide.
  if ((notes.find(({ region }) => region === destination.region)?.note.number ?? 0) >= note.number) return false;
  return !hasRow(destination, id);
}

export function isSameLife(a: MoveNote, b: MoveNote): boolean {
  return a.life === undefined || b.life === undefined || a.life === b.life;
}

/** The region in which the machine's life began. A note of an earlier release reveals it only for a first move. */
export function originOf({ region, note }: RegionNote): string | undefined {
  if (note.life !== undefined || note.number > 1) return note.origin;
  return note.state === "here" ? note.region : region;
}

/** The region whose row counts, if this is the latest note. */
export function homeOf({ region, note }: RegionNote): string {
  return note.state === "gone" ? note.region : region;
}

/** Orders the notes of one move: the destination's note is later than the source's. */
const RANKS: Readonly<Record<MoveNote["state"], number>> = { leaving: 0, gone: 1, here: 2 };

/**
 * Sorts notes with the latest first. Two moves can get the same number if the agent that recorded the first move died
 * before replicating it. The regions' names then break the tie, so that all readers agree.
 */
export function latestFirst(a: RegionNote, b: RegionNote): number {
  return b.note.number - a.note.number || RANKS[b.note.state] - RANKS[a.note.state] || (a.region < b.region ? -1 : 1);
}
