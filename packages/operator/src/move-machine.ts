/**
 * Moves a machine's row to another worker, in the same region or another one, for `patina move` and `patina region
 * split`. Regions share no transaction, so a move between them takes several steps: the source announces it (`leave`),
 * the destination inserts the row (`arrive`), the source deletes its row (`depart`), and the move is closed. Until then
 * the move is "open", and each region records its progress in a note beside the row.
 *
 * Each step is one transaction in one region, and is chosen from the regions' current rows and notes. An interrupted
 * move therefore continues when it is run again, and two competing moves cannot both succeed.
 */
import { AppError, asAppError, must } from "@patina/base";
import { isUnfinished, planMove } from "@patina/moves";
import { isDenied } from "./find-agent.ts";
import { mapLimited } from "./map-limited.ts";
import { assertNotRegistrarManaged, assertColumnsSettable, assertMayWrite } from "./move-checks.ts";
import { openRegions, findDestination } from "./move-destination.ts";
import { type Progress, cancelOrExplain, impossibleMoveError } from "./move-errors.ts";
import {
  preferOwnerConnection,
  progressMessageOf,
  type MoveState,
  isDefiniteRejection,
  tryPerformStep,
  toMachineAt,
  sendStep,
  readMoveState,
  type RegionConnection,
  STEPS_MAX,
} from "./move-regions.ts";
import { findCancelledMove, trafficWarnings } from "./move-report.ts";
import type { MoveMachine, MovedMachine } from "./move-request.ts";

/**
 * The most moves that run concurrently. Concurrent moves are faster because they share commits, but a higher limit
 * would only keep the source and destination agents from other work.
 */
const MOVED_AT_ONCE_MAX = 16;

/**
 * Moves one machine. Throws `row-absent` or `region-unreachable` if the machine cannot be found or reached,
 * `bad-request` if `patina register` manages the row, and `version-mismatch` if another move or machine is in the way.
 */
export async function moveMachine(move: MoveMachine): Promise<MovedMachine> {
  return moveOverConnections(await openRegions(move), move);
}

/**
 * Moves many machines to one worker, some at a time. Returns the error of each machine that has not moved.
 * After a failure of an agent, no further move begins.
 */
export async function moveMachines(
  move: Omit<MoveMachine, "id">,
  ids: readonly string[],
  onMoved: (id: string) => void,
): Promise<Map<string, AppError>> {
  const regions = await openRegions(move);
  const failures = new Map<string, AppError>();
  let fatalError: AppError | undefined;
  const moveOne = async (id: string): Promise<void> => {
    if (fatalError !== undefined) {
      failures.set(id, fatalError);
      return;
    }
    const error = await moveOverConnections(regions, { ...move, id }).then(() => undefined, asAppError);
    if (error === undefined) return onMoved(id);
    failures.set(id, error);
    // A rejection of one machine does not stop the other moves. Denied access or an outage would affect them all.
    if (isDenied(error) || !isDefiniteRejection(error)) fatalError = error;
  };
  await mapLimited(ids, moveOne, MOVED_AT_ONCE_MAX);
  return failures;
}

/** Moves one machine. Each `RegionConnection` is a connection to one agent of that region. */
async function moveOverConnections(
  reachableRegions: readonly RegionConnection[],
  move: MoveMachine,
): Promise<MovedMachine> {
  const target = findDestination(reachableRegions, move);
  // `target` connects to the new worker. In the source region, connect to the machine's current worker if it is up.
  // Competing moves then send their steps to the same agent, and that agent lets only one move succeed.
  const regions = await Promise.all(
    reachableRegions.map(async (it) => (it.name === target.name ? target : preferOwnerConnection(it, move))),
  );
  const initialStates = await Promise.all(regions.map(async (region) => readMoveState(region, move)));
  assertNotRegistrarManaged(initialStates, move); // `patina register` would stop maintaining its row after a move.
  assertColumnsSettable(initialStates, move); // `--set` must not change the id, the app or the worker.

  // `runSteps` updates `progress`. After a failure, `cancelOrExplain` reads `progress` to decide whether to cancel the
  // move, or to tell the user that the move is still open.
  const progress: Progress = { isOpen: false };
  const finalStates = await runSteps(move, regions, target, initialStates, progress).catch(async (thrown: unknown) => {
    throw thrown instanceof AppError ? await cancelOrExplain(thrown, move, progress) : thrown;
  });
  const row = await assignWorkerAndColumns(finalStates, target, move);
  // Moving a machine to iad while it was halfway from iad to fra cancels the earlier move. Report that cancellation.
  const cancelled = findCancelledMove(initialStates, target);
  const warnings = await trafficWarnings(target, move.to);
  return { id: move.id, worker: move.to, region: target.name, row, ...(cancelled && { cancelled }), warnings };
}

/**
 * Performs steps until the machine is in the destination region, and returns each region's final row and note. Keeps
 * `progress` up to date, so that the caller knows how far the move got if this function throws.
 */
async function runSteps(
  move: MoveMachine,
  regions: readonly RegionConnection[],
  target: RegionConnection,
  initialStates: readonly MoveState[],
  progress: Progress,
): Promise<readonly MoveState[]> {
  const hasAllRegions = regions.length === Object.keys(move.fleet.regions).length;
  for (let steps = 0; steps < STEPS_MAX; steps++) {
    const states =
      steps === 0 ? initialStates : await Promise.all(regions.map(async (region) => readMoveState(region, move)));
    // An earlier, interrupted run may already have opened the move.
    progress.isOpen = states.some(({ note }) => note !== null && isUnfinished(note));
    const plan = planMove(states.map(toMachineAt), { to: target.name, app: move.app, isWhole: hasAllRegions });
    if (plan.kind === "done") return states;
    if (plan.kind !== "step") throw impossibleMoveError(plan, move, hasAllRegions, states);
    // The values of `--set` are applied when the destination inserts the row.
    const step = plan.step.kind === "arrive" ? { ...plan.step, row: { ...plan.step.row, ...move.set } } : plan.step;
    // Do not begin a move that we lack the permission to finish.
    if (step.kind === "leave") {
      await assertMayWrite(target);
      const source = must(
        regions.find(({ name }) => name === step.region),
        "the source region",
      );
      if (step.app !== undefined) await move.beforeLeaving?.(source.name, source.client, step.app);
    }

    progress.sent = step; // If the request fails, the step stays recorded as sent but unconfirmed.
    const wasApplied = await tryPerformStep(step, move, regions, states);
    progress.isOpen = true; // If the next read fails, assume that the move is open.
    progress.sent = undefined;
    if (!wasApplied) continue; // The state has changed since it was read, so plan again.
    const progressMessage = progressMessageOf(step);
    if (progressMessage !== undefined) move.say(progressMessage);
  }
  throw new AppError("version-mismatch", `${move.id} keeps changing, so it was not moved`, {
    hint: "Another client may be moving the same machine. Try again when it has finished.",
  });
}

/**
 * Assigns the row to the new worker and applies `--set`, unless both are already done, and returns the final row. The
 * row must already be in the destination region. A move within one region needs only this step.
 */
async function assignWorkerAndColumns(
  states: readonly MoveState[],
  target: RegionConnection,
  move: MoveMachine,
): Promise<MovedMachine["row"]> {
  const { id, table, to, set } = move;
  const targetState = must(
    states.find((it) => it.region === target.name),
    "the target's answer",
  );
  const isAsWanted =
    targetState.worker === to &&
    Object.entries(set).every(([column, value]) => String(targetState.row?.[column]) === value);
  if (!isAsWanted) await sendStep(target, { kind: "take", id, table, set });
  return (await readMoveState(target, move)).row ?? {};
}
