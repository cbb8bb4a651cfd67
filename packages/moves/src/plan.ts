/**
 * Plans the next step in moving a machine to another region. The comments assume a move from iad to fra.
 *
 * The caller performs one step, reads the regions again, and repeats until the plan is `done`. The plan depends only on
 * what was read, so an interrupted move continues where it stopped.
 */
import type { MoveNote } from "@patina/endpoints";
import type { MachineAt } from "./in-region.ts";
import {
  appOfNote,
  hasMoveNote,
  hasNoteExpired,
  hasRowMatchingNote,
  hasRowWithUnexpiredNote,
  isSameApp,
  type PlaceWithNote,
} from "./same-machine.ts";
import { planSettlingFromNotes } from "./settle.ts";
import {
  commonStepFields,
  firstNote,
  type MoveStep,
  noteAboutSameMachine,
  planCancellation,
  type SettlementPlan,
  step,
} from "./steps.ts";
import { Survey } from "./survey.ts";

interface MoveRequest {
  /** The destination, which must be among the regions that were read. */
  readonly to: string;
  /** Selects the machine if several apps use the same id. */
  readonly app?: string | undefined;
  /** Every region of the fleet was read. */
  readonly isWhole: boolean;
}

export type MovePlan =
  /** The next step, or an obstacle: several machines have the id, or another machine is in the way. */
  | Exclude<SettlementPlan, { readonly kind: "orphaned" | "unread" }>
  | { readonly kind: "done" }
  /** No region that was read has the machine, or the destination was not read. */
  | { readonly kind: "absent" }
  /** The machine is already moving to a different region than the requested one. */
  | { readonly kind: "underway"; readonly from: string; readonly to: string };

/** Returns the next step towards the requested region, `done`, or the reason why the machine cannot move. */
export function planMove(places: readonly MachineAt[], request: MoveRequest): MovePlan {
  const survey = new Survey(places, request.isWhole);
  const to = survey.at(request.to);
  if (to === undefined) return { kind: "absent" };
  const [machine, ...otherMachines] = survey.placesWithCurrentRow().filter((it) => isSameApp(it.app, request.app));
  if (machine !== undefined && otherMachines.length > 0)
    return { kind: "ambiguous", regions: [machine, ...otherMachines].map(({ region }) => region) };
  const app = request.app ?? machine?.app;
  // Several machines may have used the id in turn.
  const latestNotes = survey.latestNotePerMachine().filter((place) => isSameApp(appOfNote(place), app));

  // If the machine is already leaving, `arrive` is next. The note must be about the row that is beside it.
  const source = latestNotes.find(
    (place) => place === machine && place.note.state === "leaving" && hasRowMatchingNote(place),
  );
  const continuation = source && planWhileLeaving(survey, source, to);
  if (continuation !== undefined) return continuation;

  // If the machine has already arrived, `depart` and `stay` are next.
  const cleanup = finishOrCancelOpenMoves(survey, latestNotes, to, machine);
  if (cleanup !== undefined) return cleanup;

  // No move is in progress, so begin one with `leave`, if there is anything to move.
  if (machine === undefined) return planForAbsentMachine(survey, to, app);
  return machine === to ? { kind: "done" } : planLeaving(survey, machine, to);
}

/** Plans `leave`, in which iad notes "leaving for fra". */
function planLeaving(survey: Survey, from: MachineAt, to: MachineAt): MovePlan {
  if (to.row !== undefined) return { kind: "occupied", region: to.region };
  // The move overwrites the note in both regions.
  const reserved = [from, to].find((place) => survey.isNoteReservedForOtherApp(place, from.app));
  if (reserved !== undefined) return { kind: "occupied", region: reserved.region };
  const note = leavingNote(from, to.region, survey.nextMoveNumber);
  // The machine is still running in iad, so the step must succeed even if the worker updates the row meanwhile.
  const atSource = commonStepFields(from, from.app, { toleratesUpdates: true });
  return step({ ...atSource, kind: "leave", note });
}

function leavingNote(from: MachineAt, destination: string, moveNumber: number): MoveNote {
  // If iad has an unexpired note about this row, the machine has moved before. The new note then copies `life`.
  const hasNoteOfEarlierMove = hasMoveNote(from) && hasRowWithUnexpiredNote(from);
  const firstMoveMs = from.note?.life; // Notes of earlier releases lack this field.
  if (hasNoteOfEarlierMove && firstMoveMs !== undefined)
    return noteAboutSameMachine(from, moveNumber, "leaving", destination);
  // Otherwise, this counts as the machine's first move, and `life` is the current time.
  return firstNote(from, moveNumber, "leaving", destination);
}

/** Plans `arrive`, in which fra creates the machine's row, and notes "here, from iad" under the same move number. */
function planArrival(survey: Survey, from: PlaceWithNote, to: MachineAt): MovePlan {
  if (to.row !== undefined || survey.isNoteReservedForOtherApp(to, from.app))
    return { kind: "occupied", region: to.region };
  // The note stays `open`, or unfinished, until iad has deleted the old row.
  const note = { ...noteAboutSameMachine(from, from.note.number, "here", from.region), open: true } as const;
  return step({ ...commonStepFields(to, from.app), kind: "arrive", row: from.row ?? {}, note });
}

/**
 * Plans for a machine that is already leaving iad for fra. A request for fra continues the move, a request for iad
 * cancels the move, and a request for any other region fails.
 */
function planWhileLeaving(survey: Survey, source: PlaceWithNote, requested: MachineAt): MovePlan | undefined {
  const leavingFor = source.note.region;
  const isAskedToStay = requested.region === source.region;
  if (isAskedToStay) {
    // Returning undefined leaves the cancellation to `finishOrCancelOpenMoves`, which runs next. That function needs
    // fra's answer, so if fra has not answered, cancel the move right here.
    const hasDestinationAnswered = survey.at(leavingFor) !== undefined;
    return hasDestinationAnswered ? undefined : planCancellation(survey, source);
  }
  if (leavingFor !== requested.region) return { kind: "underway", from: source.region, to: leavingFor };
  return planArrival(survey, source, requested);
}

/**
 * Plans the next step of an unfinished move. The move is finished if the machine has arrived, and is otherwise
 * cancelled. Returns undefined if no unfinished move holds up the request.
 */
function finishOrCancelOpenMoves(
  survey: Survey,
  latestNotes: readonly PlaceWithNote[],
  to: MachineAt,
  machine: MachineAt | undefined,
): MovePlan | undefined {
  // `planSettlingFromNotes` proposes a step without knowing the request. The three cases below override the proposal.
  const proposal = planSettlingFromNotes(survey, latestNotes);
  if (proposal === undefined) return undefined;
  // A move that only waits for an unreachable region does not hold up this request.
  if (proposal.kind === "unread") return undefined;
  // Someone has deleted fra's row during the move. Whoever asks to move the machine implies that it still runs, so make
  // iad's old row current again.
  if (proposal.kind === "orphaned") return step(proposal.revival);
  // The machine has arrived in fra, but is now wanted back in iad. Keep iad's old row instead of deleting it.
  if (proposal.kind === "step" && isTurningBack(proposal.step, to, machine)) return planCancellation(survey, to);
  return proposal;
}

/**
 * Whether the request sends the machine back to the region that it is still leaving. For example, the machine has
 * arrived in fra, and the proposed step would delete iad's old row, but the requested region (`to`) is iad.
 */
function isTurningBack(
  { kind, region, note }: MoveStep,
  to: MachineAt,
  machine: MachineAt | undefined,
): to is PlaceWithNote {
  const deletesRequestedRow = kind === "depart" && region === to.region;
  if (!deletesRequestedRow || !hasMoveNote(to)) return false;
  // The step would note "gone to fra, in move 3".
  const hasArrivedElsewhere = machine?.region === note.region;
  const isSameMove = to.note.number === note.number && to.note.region === note.region;
  const isStillLeaving = isSameMove && to.note.state === "leaving";
  return hasArrivedElsewhere && isStillLeaving;
}

/**
 * Plans for a machine that no region has. The result is normally `absent`. But if the machine once left the requested
 * region, that region's note `gone` would make a new row with the same id look like an old row. The result is then a
 * step that replaces the note, which frees the id for a new machine.
 */
function planForAbsentMachine(survey: Survey, to: MachineAt, app: string | undefined): MovePlan {
  if (!hasMoveNote(to) || hasNoteExpired(to)) return { kind: "absent" };
  const isIdBlocked = to.note.state === "gone" && isSameApp(appOfNote(to), app);
  // Unless every region was read, the machine may still exist elsewhere, so its id must not be freed.
  if (!isIdBlocked || !survey.isWhole) return { kind: "absent" };
  const newMachineNote = firstNote(to, survey.nextMoveNumber, "here", to.region);
  // No move is finishing here. The step `stay` is used because it writes only the note.
  return step({ ...commonStepFields(to, appOfNote(to)), kind: "stay", note: newMachineNote });
}
