/**
 * Moves of a machine from one region to another, as readers see them. The two regions share no transaction, so for a while both have a row
 * of the machine. Each region keeps a note of the move beside its row, and changes both at once:
 *
 *   step     source                            destination
 *   leave    row, note `leaving`               –
 *   arrive   row, note `leaving`               row, note `here`, open
 *   depart   no row, note `gone` with a copy   row, note `here`, open
 *   close    no row, note `gone` with a copy   row, note `here`
 *
 * A note speaks for one life of one row, not for its id. Among the notes of a life, the highest number says which region counts. So a
 * reader finds the machine exactly once, even if it combines an old answer of one region with a new answer of another.
 */
import type { DownWorkers, MachineRow, RegionMachines } from "./judge.js";

export interface MoveNote {
  /** Higher than that of every earlier move of this id. */
  readonly number: number;
  readonly state: "leaving" | "gone" | "here";
  /** The destination, or for `here` the source. */
  readonly region: string;
  /** The machine's row at the destination, for readers that have no answer of that region yet, and in case it loses the row. */
  readonly row?: MachineRow;
  /** When the first move of this life began, by the clock of `origin`. Notes of earlier releases lack it, and match every life. */
  readonly life?: number;
  /** The region in which the life began. Only there has its row ever been without a note. */
  readonly origin?: string;
  /** Another region may still have an old row, so this note must not expire. */
  readonly open?: true;
  /** When the row returned from the copy, after its region had lost it. It lacks all changes since its move. */
  readonly copied?: number;
  /** Only in answers: the index has had time to list the destination. If it does not, the app has ended there. */
  readonly late?: true;
}

/** By the machine's `id`. */
export type Moves = Readonly<Record<string, MoveNote>>;

export interface LocatedMachine {
  readonly region: string;
  readonly row: MachineRow;
  readonly hosts: DownWorkers | undefined;
}

export interface Noted {
  /** The region that has the note. */
  readonly region: string;
  readonly note: MoveNote;
}

/** Every machine of these regions once, in their order. */
export function placesOf(regions: readonly RegionMachines[]): readonly LocatedMachine[] {
  const notes = notesById(regions);
  const places = regions.flatMap(({ region, instances, hosts }) =>
    instances.flatMap((row) => {
      const id = String(row["id"]);
      return counts(region, id, notes.get(id), regions) ? [{ region, row, hosts }] : [];
    }),
  );
  const copies = [...notes].flatMap(([id, all]) =>
    all.flatMap((noted) => {
      const { row, region } = noted.note;
      return row !== undefined && standsIn(noted, id, all, regions) ? [{ region, row, hosts: undefined }] : [];
    }),
  );
  return copies.length === 0 ? places : [...places, ...copies];
}

/** For a reader that hears nothing of the index, and so cannot take a region's absence for the end of a machine. */
export function withTrustedCopies<T extends Pick<RegionMachines, "moves">>(part: T): T {
  if (part.moves === undefined) return part;
  const notes = Object.entries(part.moves).map(([id, told]) => {
    const { late: _, ...note } = told;
    return [id, note] as const;
  });
  return { ...part, moves: Object.fromEntries(notes) };
}

/** The latest first. */
function notesById(regions: readonly RegionMachines[]): ReadonlyMap<string, readonly Noted[]> {
  const notes = new Map<string, Noted[]>();
  for (const { region, moves = {} } of regions)
    for (const [id, note] of Object.entries(moves))
      notes.set(id, [...(notes.get(id) ?? []), { region, note }].sort(latestFirst));
  return notes;
}

/** Whether a region's row is the machine, given all notes about its id. */
function counts(
  region: string,
  id: string,
  notes: readonly Noted[] | undefined,
  regions: readonly RegionMachines[],
): boolean {
  if (notes === undefined) return true;
  const own = notes.find((it) => it.region === region);
  const latest = notes.find((it) => (own === undefined ? originOf(it) === region : isSameLife(own.note, it.note)));
  if (latest === undefined || homeOf(latest) === region) return true;
  // A region that has not heard of a cancel lets its app create the row again. So an open move whose own row is deleted hides no arrival.
  const isDeleted = (it: Noted): boolean =>
    isOpenHere(it) &&
    !hasRow(
      regions.find((part) => part.region === it.region),
      id,
    );
  return (
    own !== undefined && isOpenHere(own) && notes.find((it) => isSameLife(own.note, it.note) && !isDeleted(it)) === own
  );
}

export function isOpenHere({ note }: Noted): boolean {
  return note.state === "here" && note.open === true;
}

function hasRow(part: RegionMachines | undefined, id: string): boolean {
  return part?.instances.some((row) => String(row["id"]) === id) === true;
}

/** Whether the copy in a note is all that the reader knows of the machine's new home. */
function standsIn(noted: Noted, id: string, notes: readonly Noted[], regions: readonly RegionMachines[]): boolean {
  const { note } = noted;
  if (note.state !== "gone" || notes.find((it) => isSameLife(note, it.note)) !== noted) return false;
  const home = regions.find(({ region }) => region === note.region);
  if (home === undefined) return note.late !== true;
  if ((notes.find(({ region }) => region === home.region)?.note.number ?? 0) >= note.number) return false;
  return !hasRow(home, id);
}

export function isSameLife(a: MoveNote, b: MoveNote): boolean {
  return a.life === undefined || b.life === undefined || a.life === b.life;
}

/** A note of an earlier release tells it only for a first move. */
export function originOf({ region, note }: Noted): string | undefined {
  if (note.life !== undefined || note.number > 1) return note.origin;
  return note.state === "here" ? note.region : region;
}

/** The region whose row counts, if this is the latest note. */
export function homeOf({ region, note }: Noted): string {
  return note.state === "gone" ? note.region : region;
}

/** Of one move, the destination's note comes after the source's. */
const RANKS: Readonly<Record<MoveNote["state"], number>> = { leaving: 0, gone: 1, here: 2 };

/**
 * Two moves may get one number if the first was noted by an agent that died before it could tell another one. Then the regions' names
 * decide, so that all readers choose alike.
 */
export function latestFirst(a: Noted, b: Noted): number {
  return b.note.number - a.note.number || RANKS[b.note.state] - RANKS[a.note.state] || (a.region < b.region ? -1 : 1);
}
