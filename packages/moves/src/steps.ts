/**
 * Builds the steps of a machine's move between regions. Regions share no transaction, so a move takes four steps. Each
 * step also records the progress in a note beside that region's row. From iad to fra:
 *
 *   leave    iad announces the move   { state: "leaving", region: "fra" }
 *   arrive   fra creates its row      { state: "here", region: "iad", open: true }
 *   depart   iad deletes its row      { state: "gone", region: "fra" }
 *   stay     fra finishes the move    { state: "here", region: "iad" }
 *
 * `open` means that the move is unfinished. Moves are numbered, and lookups follow the note with the highest `number`.
 */
import type { MachineRow, MoveNote, RegionNote } from "@patina/endpoints";
import { expectedRow } from "./expected-row.js";
import type { MachineAt, RowRead } from "./in-region.js";
import { type NotedAt, appOfNote } from "./lives.js";
import type { Survey } from "./survey.js";

/** One transaction in `region`. It is rejected if that region's row or note has changed since it was read. */
export type MoveStep = {
  readonly region: string;
  readonly note: MoveNote;
  readonly app: string | undefined;
  /** The row on which the step was planned, or null if the region had none. */
  readonly read: RowRead;
} & (
  | { readonly kind: "leave" | "stay" } // These only write the note.
  | { readonly kind: "arrive"; readonly row: MachineRow }
  | { readonly kind: "depart" }
);

/** What a planner returns if it has found a next step, rather than an obstacle. */
export interface Stepping {
  readonly kind: "step";
  readonly step: MoveStep;
}

export function step(next: MoveStep): Stepping {
  return { kind: "step", step: next };
}

/** Builds the fields that all steps share. `place` is one region's row and note, as they were read. */
export function stepAt(
  place: MachineAt,
  app: string | undefined,
  options?: { readonly toleratesUpdates: boolean },
): Pick<MoveStep, "region" | "app" | "read"> {
  return { region: place.region, app, read: expectedRow(place, options?.toleratesUpdates) };
}

/** Builds the note for a machine that has none yet. */
export function firstNote(place: MachineAt, number: number, state: MoveNote["state"], otherRegion: string): MoveNote {
  const { nowMs: regionClockMs, writtenMs: rowWrittenMs } = place;
  // Ids can be reused, so the time of a machine's first note (`life`) tells it apart from others with the same id.
  // It must never be earlier than the row's last write.
  const life = Math.max(regionClockMs ?? 0, rowWrittenMs ?? 0);
  const note = { number, state, region: otherRegion, life };
  // `origin` is the region that the machine first left. A machine that is not leaving has none: it gets a note only to
  // supersede those of an earlier machine with its id.
  return state === "leaving" ? { ...note, origin: place.region } : note;
}

/** Builds a later note about the same machine, which therefore keeps `life` and `origin`. */
export function followingNote(
  previous: RegionNote,
  number: number,
  state: MoveNote["state"],
  otherRegion: string,
): MoveNote {
  const { life, origin } = previous.note;
  const identity = { ...(life !== undefined && { life }), ...(origin !== undefined && { origin }) };
  return { number, state, region: otherRegion, ...identity };
}

/**
 * Makes lookups use the row in `home`, by recording a new move to there, which supersedes the machine's latest note.
 * For example, to cancel a move from iad to fra, iad notes "here, from fra", as if the machine had come back.
 */
export function keepMachineAt(allRegions: Survey, latestNote: NotedAt, home: MachineAt, fromRegion: string): Stepping {
  const arrivalNote = followingNote(latestNote, allRegions.nextNumber, "here", fromRegion);
  // The row is already there, so only the note is written. While it is `open`, it cannot expire.
  return step({ ...stepAt(home, appOfNote(latestNote)), kind: "stay", note: { ...arrivalNote, open: true } });
}
