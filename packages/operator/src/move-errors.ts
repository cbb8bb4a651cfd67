/**
 * Builds the errors of `patina move`, and tries to cancel a move whose destination has rejected the machine's row.
 *
 * A move between regions takes several steps, so a failure can leave the move "open": begun, but neither finished nor
 * cancelled. To "settle" a move is to finish or cancel it.
 */
import { AppError } from "@patina/base";
import type { MovePlan, MoveStep } from "@patina/moves";
import { type MoveState, isDefiniteRejection } from "./move-regions.ts";
import type { MoveMachine } from "./move-request.ts";
import { moveCommandFor } from "./open-move-problems.ts";
import { settleMoves } from "./open-moves.ts";

/** How far a move had come when it failed. */
export interface Progress {
  /** Whether the move is known to have begun, and so must be continued or settled. */
  isOpen: boolean;
  /** The step that has been sent, but not confirmed. */
  sent?: MoveStep | undefined;
}

/**
 * Returns the error with a hint that says what became of the move. If the destination rejected the row, this first
 * tries to cancel the move. After a mere timeout, the row may exist, so the hint says to repeat the command.
 */
export async function cancelOrExplain(
  error: AppError,
  move: MoveMachine,
  { isOpen, sent }: Progress,
): Promise<AppError> {
  const { code, message, hint, details, cause } = error;
  const mayStepHaveSucceeded = sent !== undefined && !isDefiniteRejection(error);
  // Every failed request to an agent is tagged with `asked_region`. Any other error already has a suitable hint.
  const isFailedRequest = details["asked_region"] !== undefined;
  if (!isFailedRequest) return error;
  if (!isOpen && !mayStepHaveSucceeded) return error; // The move has not begun.
  const withHint = (text: string): AppError =>
    new AppError(code, message, { cause, details, hint: `${hint ?? ""} ${text}`.trim() });
  // `arrive` is the step that writes the row at the destination. `sent.note.region` is then the source region.
  const didDestinationReject = sent?.kind === "arrive" && !mayStepHaveSucceeded;
  // `copied` marks a step that recreates a row which was lost after an earlier move. It is too late to cancel that
  // move.
  if (didDestinationReject && sent.note.copied === undefined) {
    const isCancelled = await tryToCancel(move);
    if (isCancelled) return withHint(`The move is cancelled: ${move.id} stays in ${sent.note.region}.`);
  }
  const state = `The move of ${move.id} ${isOpen ? "is" : "may be"} open`;
  return withHint(`${state}: repeat the command to continue it, or end it with \`${moveCommandFor(move)} --settle\`.`);
}

/** Settles the move, which cancels it if the destination has no row. Returns true if the move has certainly ended. */
async function tryToCancel(move: MoveMachine): Promise<boolean> {
  const { open, unread: unreadRegions } = await settleMoves({ fleet: move.fleet, mayWrite: true, only: [move] });
  return open.length === 0 && unreadRegions.length === 0;
}

/**
 * The error for a move that the planner has found to be impossible. `states` has an entry for each region that
 * responded, with the machine's row there, and the region's record (`note`) of the machine's last move.
 */
export function impossibleMoveError(
  plan: Exclude<MovePlan, { kind: "step" | "done" }>,
  { id }: MoveMachine,
  didAllRegionsRespond: boolean,
  states: readonly MoveState[],
): AppError {
  switch (plan.kind) {
    case "absent": {
      // A move note without any row shows that the machine did exist.
      const wasDeleted = states.some(({ note }) => note !== null);
      const deletionHint = wasDeleted
        ? { hint: "The machine was deleted after its last move. The destination worker can create it again." }
        : {};
      const details = didAllRegionsRespond ? deletionHint : { hint: "Try again when all regions answer." };
      return new AppError("row-absent", `no region that answered has a machine ${id}`, details);
    }
    case "underway":
      return new AppError("version-mismatch", `${id} is moving from ${plan.from} to ${plan.to}`, {
        hint: "Finish that move first, with --to a worker there, or cancel it with --to a worker of its old region.",
      });
    case "ambiguous":
      return new AppError("version-mismatch", `${plan.regions.join(" and ")} each have a machine ${id}`, {
        hint: "If their apps differ, add --app. Otherwise delete or rename the one that does not run.",
      });
    case "occupied":
      return new AppError("version-mismatch", `in ${plan.region}, the id ${id} belongs to another machine`, {
        hint: "Rename one of the two. A region keeps the id of a machine that has moved away for up to a week.",
      });
  }
}
