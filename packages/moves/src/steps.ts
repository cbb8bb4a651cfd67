/**
 * Builds the steps of a machine's move between regions. Regions share no transaction, so a move takes four steps. Each
 * also writes a note beside that region's row, with a `state` and the other `region`. From iad to fra:
 *
 *   step     effect                   note
 *   leave    iad announces the move   leaving, fra
 *   arrive   fra creates its row      here, iad, and `open`: the move is unfinished, so the note must not expire
 *   depart   iad deletes its row      gone, fra
 *   stay     fra finishes the move    here, iad
 *
 * Each later move has a higher `number`. The note with the highest decides which region's row lookups use.
 */
import type { MachineRow, MoveNote, RegionNote } from "@patina/endpoints";
import type { MachineAt, RowRead } from "./in-region.js";
import { type NotedAt, appOfNote, hasNotedRow } from "./lives.js";
import type { Survey } from "./survey.js";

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

/** What a planner returns if it has found a next step, rather than an obstacle. */
export interface Stepping {
  readonly kind: "step";
  readonly step: MoveStep;
}

export function step(next: MoveStep): Stepping {
  return { kind: "step", step: next };
}

/**
 * Builds the fields that all steps share. `place` is one region's row and note, as they were read.
 */
export function stepAt(
  place: MachineAt,
  app: string | undefined,
  options?: { readonly toleratesUpdates: boolean },
): Pick<MoveStep, "region" | "app" | "read"> {
  // Workers may update a moving machine, so by default, a row that already has its note may change before the step.
  const toleratesUpdates = options?.toleratesUpdates ?? hasNotedRow(place);
  return { region: place.region, app, read: expectedRow(place, toleratesUpdates) };
}

/** What must still be true of the row when the step runs. */
function expectedRow(place: MachineAt, toleratesUpdates: boolean): RowRead {
  if (place.row === undefined) return null;
  const app = place.app ?? "";
  return toleratesUpdates ? { app } : { app, writtenMs: place.writtenMs };
}

/**
 * Builds a machine's first note. Ids can be reused, so notes also identify their machine by the time of this note
 * (`life`) and by the region that it first left (`origin`).
 */
export function firstNote(place: MachineAt, number: number, state: MoveNote["state"], otherRegion: string): MoveNote {
  const firstNotedMs = Math.max(place.nowMs ?? 0, place.writtenMs ?? 0);
  const note = { number, state, region: otherRegion, life: firstNotedMs };
  if (state === "leaving") return { ...note, origin: place.region };
  // This machine is not moving. It needs a note only to supersede the notes of an earlier machine with the same id.
  return note;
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
 * Makes lookups use the row in `place`, by recording a new move to there that supersedes the machine's `latest` note.
 * For example, to cancel a move from iad to fra, iad notes "here, from fra", as if the machine had come back.
 * `survey` is what was read from the regions, and supplies the next move number.
 */
export function keepMachineAt(survey: Survey, latest: NotedAt, place: MachineAt, from: string): Stepping {
  const note = { ...followingNote(latest, survey.nextNumber, "here", from), open: true } as const;
  return step({ ...stepAt(place, appOfNote(latest)), kind: "stay", note });
}
