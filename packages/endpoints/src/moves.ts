/**
 * Moves of a machine from one region to another. The two regions share no transaction, so for a while both have a row of the machine. Each
 * region keeps a note of the move beside its row, and changes both at once:
 *
 *   step     source                          destination
 *   leave    row, note `leaving`             –
 *   arrive   row, note `leaving`             row, note `here`
 *   depart   no row, note `gone` (+ a copy   row, note `here`
 *            of the destination's row)
 *
 * The note with the highest number says which region counts. So a reader finds the machine exactly once, even if it combines an old answer
 * of one region with a new answer of the other. A move that was interrupted continues with the first step that is missing.
 */
import type { DownWorkers, MachineRow, RegionMachines } from "./endpoint-list.js";

export interface MoveNote {
  /** Counts the machine's moves between regions, so that it can return. */
  readonly number: number;
  readonly state: "leaving" | "gone" | "here";
  /** The destination, or for `here` the source. */
  readonly region: string;
  /** The machine's row at the destination, for readers that have no answer of that region yet. */
  readonly row?: MachineRow;
}

/** Readers need a note only while they have old answers, and an old worker may write for a while. A later move then deletes it. */
export const MOVE_NOTES_FOR_MS = 7 * 86_400_000;

/** By the machine's `id`. */
export type Moves = Readonly<Record<string, MoveNote>>;

export interface Place {
  readonly region: string;
  readonly row: MachineRow;
  readonly hosts: DownWorkers | undefined;
}

/** Every machine of these regions once, in their order. */
export function placesOf(regions: readonly RegionMachines[]): readonly Place[] {
  const latest = latestNotes(regions);
  const places = regions.flatMap(({ region, instances, hosts }) =>
    instances.flatMap((row) => {
      const counts = latest.get(String(row["id"]))?.counts ?? region;
      return counts === region ? [{ region, row, hosts }] : [];
    }),
  );
  const found = new Set(latest.size === 0 ? [] : places.map(({ row }) => String(row["id"])));
  const copies = [...latest].flatMap(([id, { note, counts }]) =>
    note.state !== "gone" || note.row === undefined || found.has(id)
      ? []
      : [{ region: counts, row: note.row, hosts: undefined }],
  );
  return copies.length === 0 ? places : [...places, ...copies];
}

interface Latest {
  readonly note: MoveNote;
  /** The region that has the note. */
  readonly from: string;
  /** The region whose row counts. */
  readonly counts: string;
}

/** Of one move, the destination's note comes after the source's. */
const RANKS: Readonly<Record<MoveNote["state"], number>> = { leaving: 0, gone: 1, here: 2 };

function latestNotes(regions: readonly RegionMachines[]): ReadonlyMap<string, Latest> {
  const latest = new Map<string, Latest>();
  for (const { region, moves = {} } of regions) {
    for (const [id, note] of Object.entries(moves)) {
      const other = latest.get(id);
      if (other !== undefined && !isLater({ region, note }, { region: other.from, note: other.note })) continue;
      latest.set(id, { note, from: region, counts: note.state === "gone" ? note.region : region });
    }
  }
  return latest;
}

interface Noted {
  readonly region: string;
  readonly note: MoveNote;
}

/**
 * Two moves may get one number if the first was noted by an agent that died before it could tell another one. Then the regions' names
 * decide, so that all readers choose alike.
 */
function isLater(a: Noted, b: Noted): boolean {
  if (a.note.number !== b.note.number) return a.note.number > b.note.number;
  const byRank = RANKS[a.note.state] - RANKS[b.note.state];
  return byRank === 0 ? a.region < b.region : byRank > 0;
}

/** What a region has of a machine. */
export interface MachineAt {
  readonly region: string;
  readonly row: MachineRow | undefined;
  readonly note: MoveNote | undefined;
}

/** One transaction in `region`. It is refused if that region's row or note has changed since it was read. */
export type MoveStep = { readonly region: string; readonly note: MoveNote } & (
  | { readonly kind: "leave" | "stay" }
  | { readonly kind: "arrive"; readonly row: MachineRow }
  /** Deletes the row. */
  | { readonly kind: "depart" }
);

export type MovePlan =
  | { readonly kind: "step"; readonly step: MoveStep }
  | { readonly kind: "done" }
  /** No region has the machine. */
  | { readonly kind: "absent" }
  /** The machine is moving from one region to another, which is not the wanted one. */
  | { readonly kind: "underway"; readonly from: string; readonly to: string }
  /** Regions have different machines of this id. */
  | { readonly kind: "ambiguous"; readonly regions: readonly string[] };

/** The next step to bring a machine to region `to`. `places` are all regions. */
export function planMove(places: readonly MachineAt[], to: string): MovePlan {
  const withRow = places.filter(({ row }) => row !== undefined);
  const [first] = withRow;
  const noted = places.flatMap(({ region, note }) => (note === undefined ? [] : [{ region, note }]));
  const [latest] = noted.toSorted((a, b) => (isLater(a, b) ? -1 : 1));
  if (latest === undefined) {
    if (first === undefined) return { kind: "absent" };
    if (withRow.length > 1) return { kind: "ambiguous", regions: withRow.map(({ region }) => region) };
    return first.region === to ? { kind: "done" } : step(leaving(first, 1, to));
  }
  if (first === undefined) return planRescue(latest, places);
  const { region, note } = latest;
  const { number } = note;
  const row = places.find((place) => place.region === region)?.row;
  if (note.state === "leaving" && row !== undefined) {
    if (note.region === to) return step({ kind: "arrive", region: to, row, note: { number, state: "here", region } });
    if (region !== to) return { kind: "underway", from: region, to: note.region };
    return step({ kind: "stay", region, note: { number: number + 1, state: "here", region } });
  }
  const home = note.state === "gone" ? note.region : region;
  const at = withRow.find((place) => place.region === home);
  const left = withRow.find((place) => place.region !== home);
  if (left !== undefined) {
    const copy = at?.row === undefined ? {} : { row: at.row };
    return step({ kind: "depart", region: left.region, note: { number, state: "gone", region: home, ...copy } });
  }
  return home === to ? { kind: "done" } : step(leaving(first, number + 1, to));
}

/** The new region has lost the row, for example with the disk of the only agent that had it. The old one has a copy. */
function planRescue({ region, note }: Noted, places: readonly MachineAt[]): MovePlan {
  const { number, row } = note;
  const home = places.find((place) => place.region === note.region);
  const isLost = note.state === "gone" && home !== undefined && (home.note?.number ?? 0) < number;
  if (!isLost || row === undefined) return { kind: "absent" };
  return step({ kind: "arrive", region: note.region, row, note: { number, state: "here", region } });
}

function step(next: MoveStep): MovePlan {
  return { kind: "step", step: next };
}

function leaving({ region }: MachineAt, number: number, to: string): MoveStep {
  return { kind: "leave", region, note: { number, state: "leaving", region: to } };
}
