/**
 * Plans the next step in moving a machine to another region. Each step writes a note beside that region's row. A move
 * from iad to fra takes these steps:
 *
 *   leave    iad notes "leaving" for fra
 *   arrive   fra creates its row, and notes "here"
 *   depart   iad deletes its row, and notes "gone"
 *   stay     fra notes that the move is finished
 *
 * The caller performs one step, reads the regions again, and repeats until the plan is `done`. The plan depends only on
 * what was read, so an interrupted move continues where it stopped.
 */
import type { MachineAt } from "./in-region.js";
import { appOfNote, hasRowMatchingNote, hasMoveNote, hasNoteExpired, isSameApp, type PlaceWithNote } from "./lives.js";
import { planSettlingFromNotes } from "./settle.js";
import type { SettlementPlan } from "./settling.js";
import { planArrival, planLeaving } from "./start-move.js";
import { planKeepingMachineAt, step, firstNote, type MoveStep, commonStepFields } from "./steps.js";
import { Survey } from "./survey.js";

export interface MoveRequest {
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

/**
 * Returns the next step towards the requested region, `done`, or the reason why the machine cannot move. Each of
 * `places` holds one region's row and note for the machine's id. The row and the note may each be missing.
 */
export function planMove(places: readonly MachineAt[], request: MoveRequest): MovePlan {
  const survey = new Survey(places, request.isWhole); // `survey.at("fra")` is fra's place, if fra has answered.
  const to = survey.at(request.to);
  if (to === undefined) return { kind: "absent" };
  // `machine` is the place that has the machine's current row, as opposed to an old row that a move has left behind.
  const [machine, ...otherMachines] = survey.placesWithCurrentRow().filter((it) => isSameApp(it.app, request.app));
  if (machine !== undefined && otherMachines.length > 0)
    return { kind: "ambiguous", regions: [machine, ...otherMachines].map(({ region }) => region) };
  const app = request.app ?? machine?.app;
  // Several machines may have used the id in turn. For each, find the place that has its latest note.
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
    return hasDestinationAnswered ? undefined : cancelMoveFrom(survey, source);
  }
  if (leavingFor !== requested.region) return { kind: "underway", from: source.region, to: leavingFor };
  return planArrival(survey, source, requested);
}

/** Plans a step that replaces iad's note `leaving` with a newer note `here`, so that the machine stays in iad. */
function cancelMoveFrom(survey: Survey, source: PlaceWithNote): MovePlan {
  const placeToKeep = source;
  const abandonedDestination = source.note.region;
  return planKeepingMachineAt(survey, source, placeToKeep, abandonedDestination);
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
  if (proposal.kind === "step" && isTurningBack(proposal.step, to, machine)) return cancelMoveFrom(survey, to);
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
  const { region: movedTo, number: moveNumber } = note; // The step would note "gone to fra, in move 3".
  const hasArrivedElsewhere = machine?.region === movedTo;
  const isSameMove = to.note.number === moveNumber && to.note.region === movedTo;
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
