/**
 * Builds the steps of a machine's move between regions. Each step writes one region's move note, which has:
 *
 * - `state`: `leaving` or `gone` in the source, and `here` in the destination.
 * - `region`: the other end of the move.
 * - `number`: higher for each later move. The highest number decides which region's row counts.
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
 * Makes the row of `place` the one that counts, by superseding the machine's latest note, `head`. The new note names
 * `from` as the source.
 */
export function keepMachineAt(survey: Survey, head: NotedAt, place: MachineAt, from: string): Stepping {
  const note = { ...followingNote(head, survey.nextNumber, "here", from), open: true } as const;
  return step({ ...stepAt(place, appOfNote(head)), kind: "stay", note });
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
  return { number, state, region, life, ...(state === "leaving" && { origin: place.region }) };
}

/** A later note about the same machine as `noted`, from which it inherits `life` and `origin`. */
export function followingNote(noted: RegionNote, number: number, state: MoveNote["state"], region: string): MoveNote {
  const { life, origin } = noted.note;
  return { number, state, region, ...(life !== undefined && { life }), ...(origin !== undefined && { origin }) };
}
