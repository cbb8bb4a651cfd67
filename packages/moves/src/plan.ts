/**
 * Plans the next step in moving a machine to another region. The source first notes that the machine is leaving, the
 * destination then creates its row, and the source finally deletes the old row. Each step is derived only from the rows
 * and move notes that the regions have now, so an interrupted move continues where it stopped. The caller performs the
 * step, reads the regions again, and repeats until the plan is `done`.
 *
 * For a request to move a machine from iad to fra, the first case that applies gives the step:
 *
 * 1. iad already has the note `leaving`, so fra creates the row (`arrive`).
 * 2. Some move of the machine is unfinished, and is finished or cancelled ("settled"). This deletes iad's old row.
 * 3. The machine is not in fra yet, so iad writes the note `leaving` (`leave`).
 */
import type { MachineAt } from "./in-region.js";
import { appOfNote, hasNotedRow, isNoted, hasExpired, isSameApp, type NotedAt } from "./lives.js";
import { settleLives } from "./settle.js";
import type { Settling } from "./settling.js";
import { planArrival, planLeaving } from "./start-move.js";
import { keepMachineAt, step, firstNote, type MoveStep, stepAt } from "./steps.js";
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
  | Exclude<Settling, { readonly kind: "orphaned" | "unread" }>
  | { readonly kind: "done" }
  /** No region has the machine. */
  | { readonly kind: "absent" }
  /** The machine is already moving to a different region than the requested one. */
  | { readonly kind: "underway"; readonly from: string; readonly to: string };

/**
 * Each of `places` is one region's row and note for the machine's id, either of which may be missing. While the machine
 * leaves iad for fra, iad's place has `region: "iad"`, and its note has `region: "fra"`, the other end of the move.
 */
export function planMove(places: readonly MachineAt[], request: MoveRequest): MovePlan {
  const survey = new Survey(places, request.isWhole);
  const to = survey.at(request.to);
  if (to === undefined) return { kind: "absent" };
  // `machine` is the place whose row is the machine now. Old rows that a move has left behind do not qualify.
  const [machine, ...otherMachines] = survey.machines().filter((it) => isSameApp(it.app, request.app));
  if (machine !== undefined && otherMachines.length > 0)
    return { kind: "ambiguous", regions: [machine, ...otherMachines].map(({ region }) => region) };
  const app = request.app ?? machine?.app;
  // An id can be reused, so several machines may have had it. These places have the latest note of each.
  const latestNotes = survey.heads().filter((place) => isSameApp(appOfNote(place), app));

  // Case 1: the source has begun a move. `hasNotedRow` checks that its note is about the row that it has now.
  const source = latestNotes.find((place) => place === machine && place.note.state === "leaving" && hasNotedRow(place));
  const continuation = source && continueOrCancel(survey, source, to);
  if (continuation !== undefined) return continuation;

  // Case 2: an unfinished move is in the way.
  const settling = settleUnfinished(survey, latestNotes, to, machine);
  if (settling !== undefined) return settling;

  // Case 3: begin the move, if there is anything to move.
  if (machine === undefined) return unblockId(survey, to, app);
  return machine === to ? { kind: "done" } : planLeaving(survey, machine, to);
}

/** Compares the request with the move that `source` has already begun. Returns undefined to leave it to case 2. */
function continueOrCancel(survey: Survey, source: NotedAt, requested: MachineAt): MovePlan | undefined {
  const leavingFor = source.note.region;
  const isAskedToStay = requested.region === source.region;
  if (isAskedToStay) {
    // Case 2 cancels the move too, but would wait for a destination that has not answered.
    const hasDestinationAnswered = survey.at(leavingFor) !== undefined;
    return hasDestinationAnswered ? undefined : cancelMoveFrom(survey, source);
  }
  if (leavingFor !== requested.region) return { kind: "underway", from: source.region, to: leavingFor };
  return planArrival(survey, source, requested);
}

/** Replaces the source's note `leaving` with a newer note `here`, so that its row remains the machine. */
function cancelMoveFrom(survey: Survey, source: NotedAt): MovePlan {
  const placeToKeep = source;
  const abandonedDestination = source.note.region;
  return keepMachineAt(survey, source, placeToKeep, abandonedDestination);
}

/** Returns undefined if no unfinished move is in the way. One that only waits for an unreachable region is not. */
function settleUnfinished(
  survey: Survey,
  latestNotes: readonly NotedAt[],
  to: MachineAt,
  machine: MachineAt | undefined,
): MovePlan | undefined {
  const settling = settleLives(survey, latestNotes);
  if (settling === undefined || settling.kind === "unread") return undefined;
  // Only an old row is left. A request to move the machine implies that it is running, so that row can count again.
  if (settling.kind === "orphaned") return step(settling.revival);
  if (settling.kind === "step" && wouldDeleteRequestedRow(settling.step, to, machine))
    return cancelMoveFrom(survey, to);
  return settling;
}

/**
 * Detects a request to turn back halfway. A machine from iad has arrived in fra, and only iad's old row remains to be
 * deleted. If the request is now for iad, that row must be kept, and the move is cancelled instead.
 */
function wouldDeleteRequestedRow(
  { kind, region, note }: MoveStep,
  to: MachineAt,
  machine: MachineAt | undefined,
): to is NotedAt {
  const deletesRequestedRow = kind === "depart" && region === to.region;
  if (!deletesRequestedRow || !isNoted(to)) return false;
  const { region: movedTo, number: moveNumber } = note;
  const hasArrivedElsewhere = machine?.region === movedTo;
  const isSameMove = to.note.number === moveNumber && to.note.region === movedTo;
  const isStillLeaving = isSameMove && to.note.state === "leaving";
  return hasArrivedElsewhere && isStillLeaving;
}

/**
 * Handles a machine that no longer exists anywhere. If it once left the requested region, the note `gone` there would
 * make a new row with its id look like a leftover. This replaces the note, so that such a row counts as a new machine.
 */
function unblockId(survey: Survey, to: MachineAt, app: string | undefined): MovePlan {
  if (!isNoted(to) || hasExpired(to)) return { kind: "absent" };
  const isIdBlocked = to.note.state === "gone" && isSameApp(appOfNote(to), app);
  if (!isIdBlocked || !survey.isWhole) return { kind: "absent" };
  const note = firstNote(to, survey.nextNumber, "here", to.region);
  return step({ ...stepAt(to, appOfNote(to)), kind: "stay", note });
}
