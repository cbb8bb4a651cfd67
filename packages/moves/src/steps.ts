/**
 * Helps the planners to build the steps of a machine's move between regions. Regions share no transaction, so each one
 * records the progress in a note beside its row for the machine. A move from iad to fra takes four steps:
 *
 *   kind     effect                       note
 *   leave    iad only writes its note     { state: "leaving", region: "fra" }
 *   arrive   fra creates its row          { state: "here", region: "iad", open: true }   the move is unfinished
 *   depart   iad deletes its row          { state: "gone", region: "fra" }
 *   stay     fra only writes its note     { state: "here", region: "iad" }               the move is finished
 *
 * A note also has the `number` of its move, and lookups follow the note with the highest number.
 */
import type { MachineRow, MoveNote, RegionNote } from "@patina/endpoints";
import { expectedRow } from "./expected-row.js";
import type { MachineAt, RowRead } from "./in-region.js";
import { type PlaceWithNote, appOfNote } from "./lives.js";
import type { Survey } from "./survey.js";

/** One transaction in `region`. It is rejected if that region's row or note has changed since it was read. */
export type MoveStep = {
  readonly region: string;
  readonly note: MoveNote;
  readonly app: string | undefined;
  /** The row as the planner read it, or null if the region had no row. */
  readonly read: RowRead;
} & (
  | { readonly kind: "leave" | "stay" } // These only write the note.
  | { readonly kind: "arrive"; readonly row: MachineRow }
  | { readonly kind: "depart" }
);

/** What a planner returns if it has found a next step, rather than an obstacle. */
export interface StepPlan {
  readonly kind: "step";
  readonly step: MoveStep;
}

export function step(next: MoveStep): StepPlan {
  return { kind: "step", step: next };
}

/**
 * Builds the fields that all steps share. `place` is one region's row and note, as they were read. With
 * `toleratesUpdates`, the step stays valid even if the machine's worker updates the row before the step runs.
 */
export function commonStepFields(
  place: MachineAt,
  app: string | undefined,
  options?: { readonly toleratesUpdates: boolean },
): Pick<MoveStep, "region" | "app" | "read"> {
  return { region: place.region, app, read: expectedRow(place, options?.toleratesUpdates) };
}

/**
 * Builds a machine's first note. A new machine may reuse an id, so the note identifies its machine by two fields:
 * `life` is the time of the first note, and `origin` is the region that the machine first left.
 */
export function firstNote(place: MachineAt, number: number, state: MoveNote["state"], otherRegion: string): MoveNote {
  const { nowMs: regionClockMs, writtenMs: rowWrittenMs } = place;
  // A row written after `life` would look like a newer machine, so `life` must not precede the row's last write.
  const firstNotedMs = Math.max(regionClockMs ?? 0, rowWrittenMs ?? 0);
  const note = { number, state, region: otherRegion, life: firstNotedMs };
  // A first note says "here" if it only marks a new machine, which an earlier machine's note "gone" would otherwise
  // hide. The new machine has left no region, so it has no `origin`.
  return state === "leaving" ? { ...note, origin: place.region } : note;
}

/** Builds a later note about the same machine, which therefore keeps `life` and `origin`. */
export function noteAboutSameMachine(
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
 * Plans a step that makes lookups use the row in `home`. For example, to cancel move 3 from iad to fra, iad notes "move
 * 4: here, from fra", as if the machine had come back.
 */
export function planKeepingMachineAt(
  allRegions: Survey,
  latestNote: PlaceWithNote,
  home: MachineAt,
  fromRegion: string,
): StepPlan {
  const arrivalNote = noteAboutSameMachine(latestNote, allRegions.nextMoveNumber, "here", fromRegion);
  // The note is `open`, as after `arrive`, so it cannot expire. The kind is `stay`, because the row needs no writing.
  return step({ ...commonStepFields(home, appOfNote(latestNote)), kind: "stay", note: { ...arrivalNote, open: true } });
}
