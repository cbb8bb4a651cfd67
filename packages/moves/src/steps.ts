/**
 * Builds the steps of a machine's move between regions. Regions share no transaction, so a move from iad to fra takes
 * four: iad announces it (`leave`), fra creates the row (`arrive`), iad deletes its row (`depart`), and fra marks the
 * move as finished (`stay`). Each step also writes a note beside that region's row, which has:
 *
 * - `state`: `leaving` or `gone` in the source, and `here` in the destination.
 * - `region`: the other end of the move.
 * - `number`: higher for each later move. The highest number decides which region's row lookups use.
 * - `life` and `origin`: when and where the machine first moved. They tell it from other machines that reuse its id.
 * - `open`: set in the destination until the move is finished.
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

export interface Stepping {
  readonly kind: "step";
  readonly step: MoveStep;
}

export function step(next: MoveStep): Stepping {
  return { kind: "step", step: next };
}

/**
 * Makes lookups use the row in `place`, by recording a new move to there that supersedes the machine's `latest` note.
 * For example, to cancel a move from iad to fra, iad notes "here, from fra", as if the machine had come back.
 */
export function keepMachineAt(survey: Survey, latest: NotedAt, place: MachineAt, from: string): Stepping {
  const note = { ...followingNote(latest, survey.nextNumber, "here", from), open: true } as const;
  return step({ ...stepAt(place, appOfNote(latest)), kind: "stay", note });
}

/**
 * Builds the fields that all steps share, from `place`, which is one region's row and note. `read` is the step's
 * precondition: the row must still have the same app and, unless `toleratesUpdates` is set, the same write time.
 *
 * Workers may update a machine while it moves. By default, updates are therefore tolerated if the region's note is
 * about this very row (`hasNotedRow`).
 */
export function stepAt(
  place: MachineAt,
  app: string | undefined,
  { toleratesUpdates } = { toleratesUpdates: hasNotedRow(place) },
): Pick<MoveStep, "region" | "app" | "read"> {
  const { region, row, writtenMs } = place;
  if (row === undefined) return { region, app, read: null };
  const rowApp = place.app ?? "";
  return { region, app, read: toleratesUpdates ? { app: rowApp } : { app: rowApp, writtenMs } };
}

/** The note for a machine's first move. `life` is the region's time, but never earlier than the row's last write. */
export function firstNote(place: MachineAt, number: number, state: MoveNote["state"], region: string): MoveNote {
  const life = Math.max(place.nowMs ?? 0, place.writtenMs ?? 0);
  const note = { number, state, region, life };
  // A first note can also say `here`, to mark a reused id as a new machine. That machine has not left any region.
  return state === "leaving" ? { ...note, origin: place.region } : note;
}

/** A later note about the same machine as `noted`, from which it inherits `life` and `origin`. */
export function followingNote(noted: RegionNote, number: number, state: MoveNote["state"], region: string): MoveNote {
  const { life, origin } = noted.note;
  return { number, state, region, ...(life !== undefined && { life }), ...(origin !== undefined && { origin }) };
}
