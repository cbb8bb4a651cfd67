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
import type { MachineAt, RowRead } from "./in-region.ts";
import { appOfNote, hasRowMatchingNote, type PlaceWithNote } from "./same-machine.ts";
import type { Survey } from "./survey.ts";

/** One transaction in `region`. It is rejected if that region's row or note has changed since it was read. */
export type MoveStep = {
  readonly region: string;
  readonly note: MoveNote;
  readonly app: string | undefined;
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

/** The next step in finishing or cancelling ("settling") an interrupted move, or an obstacle. */
export type SettlementPlan =
  | StepPlan
  /** Several regions have different machines with this id. */
  | { readonly kind: "ambiguous"; readonly regions: readonly string[] }
  /** The region has another app's machine with this id, or still needs that app's note. */
  | { readonly kind: "occupied"; readonly region: string }
  /**
   * Someone has deleted the new row in fra (`home`), while iad (`region`) still has the old row. If the operator says
   * that the machine still runs, the step `revival` makes lookups use iad's row again.
   */
  | { readonly kind: "orphaned"; readonly region: string; readonly home: string; readonly revival: MoveStep }
  /** The next step depends on a region that has not answered. */
  | { readonly kind: "unread" };

export function step(next: MoveStep): StepPlan {
  return { kind: "step", step: next };
}

/**
 * Builds the fields that all steps share. With `toleratesUpdates`, the step stays valid even if the machine's worker
 * updates the row before the step runs.
 */
export function commonStepFields(
  place: MachineAt,
  app: string | undefined,
  options?: { readonly toleratesUpdates: boolean },
): Pick<MoveStep, "region" | "app" | "read"> {
  return { region: place.region, app, read: expectedRow(place, options?.toleratesUpdates) };
}

/**
 * A step works like a compare-and-swap. Returns the condition that must still hold when it runs:
 *
 *   null                 there is still no row
 *   { app }              the row still belongs to this app, but may have been updated
 *   { app, writtenMs }   in addition, the row has not been written since
 */
function expectedRow(asRead: MachineAt, toleratesUpdates: boolean | undefined): RowRead {
  if (asRead.row === undefined) return null;
  const app = asRead.app ?? "";
  // A worker may keep updating its machine's row during a move, and that should not fail the step. But a write could
  // also be a new machine that reuses the id. So by default, updates are allowed only if the region's note identifies
  // the row as the moving machine's.
  const mayBeUpdated = toleratesUpdates ?? hasRowMatchingNote(asRead);
  return mayBeUpdated ? { app } : { app, writtenMs: asRead.writtenMs };
}

/** Builds a machine's first note, which fixes the `life` and `origin` that identify the machine from then on. */
export function firstNote(place: MachineAt, number: number, state: MoveNote["state"], otherRegion: string): MoveNote {
  // A row written after `life` would look like a newer machine, so `life` must not precede the row's last write.
  const firstNotedMs = Math.max(place.nowMs ?? 0, place.writtenMs ?? 0);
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
  survey: Survey,
  latestNote: PlaceWithNote,
  home: MachineAt,
  fromRegion: string,
): StepPlan {
  const arrivalNote = noteAboutSameMachine(latestNote, survey.nextMoveNumber, "here", fromRegion);
  // The note is `open`, as after `arrive`, so it cannot expire. The kind is `stay`, because the row needs no writing.
  return step({ ...commonStepFields(home, appOfNote(latestNote)), kind: "stay", note: { ...arrivalNote, open: true } });
}

/** Replaces iad's note "leaving for fra" with a newer note "here, from fra", so that the machine stays in iad. */
export function planCancellation(survey: Survey, source: PlaceWithNote): StepPlan {
  return planKeepingMachineAt(survey, source, source, source.note.region);
}
