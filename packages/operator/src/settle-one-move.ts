/**
 * Finishes or cancels ("settles") one machine's interrupted move between regions. Each round reads the machine's row
 * and move note (the record of the move's progress) in every region, plans one step, and performs it at the agent of
 * the worker that owns the row.
 *
 * For example, a move from iad to fra stopped after fra had created its row. One step deletes the row in iad, another
 * marks the note in fra as finished, and the last round finds nothing to do.
 */
import { must } from "@patina/base";
import { WORKER_COLUMN } from "@patina/endpoints";
import { type MoveStep, planSettling } from "@patina/moves";
import {
  atOwner,
  atWorker,
  type MoveState,
  type MachineKey,
  performStep,
  toMachineAt,
  readMoveState,
  type Region,
  STEPS_MAX,
} from "./move-regions.js";
import { type MoveProblem, SETTLE, problemOfPlan, lostRowProblem, describeMissingStep } from "./open-move-problems.js";
import type { RegionConnections } from "./region-connections.js";
import type { SettleRun } from "./settle-run.js";

/**
 * Settles one machine's move, and appends the performed steps to `taken`. Returns the problem if the move stays open.
 * Each `Region` is a connection to one agent of that region.
 */
export async function settleOne(
  key: MachineKey,
  initialRegions: readonly Region[],
  { fleet, mayWrite, abandons, connections }: SettleRun,
  taken: MoveStep[],
): Promise<MoveProblem | undefined> {
  const hasAllRegions = initialRegions.length === Object.keys(fleet.regions).length;
  let regions = initialRegions;
  for (let round = 0; round < STEPS_MAX; round++) {
    const states = await Promise.all(regions.map(async (region) => readMoveState(region, key)));
    const plan = planSettling(states.map(toMachineAt), hasAllRegions);
    const isSettled = plan === undefined;
    if (isSettled) return undefined;
    if (plan.kind !== "step") return problemOfPlan(plan, key);

    const { step } = plan;
    const ownerConnection = await connectionForStep(step, key, regions, states, connections);
    if (ownerConnection === undefined) {
      // The step would restore a lost row, but the row's worker is down. Only `--abandon` may give the row up.
      if (abandons !== true) return lostRowProblem(step, key);
      if (!mayWrite) return dryRunProblem(step);
      const noteOnlyStep: MoveStep = { ...step, kind: "stay" };
      if (await performStep(noteOnlyStep, key, regions, states)) taken.push(noteOnlyStep);
      continue;
    }
    if (!mayWrite) return dryRunProblem(step);

    const regionIndex = regions.findIndex(({ name }) => name === step.region);
    const wasReadAtOwner = regions[regionIndex]?.client.url === ownerConnection.client.url;
    if (!wasReadAtOwner) {
      // Read again at the owner, because a step must be based on the state at the agent that performs it.
      regions = regions.with(regionIndex, ownerConnection);
      continue;
    }
    if (await performStep(step, key, regions, states)) taken.push(step);
  }
  return { problem: "it keeps changing", remedy: `Another client may be moving it. ${SETTLE}` };
}

function dryRunProblem(step: MoveStep): MoveProblem {
  return { problem: describeMissingStep(step), remedy: SETTLE };
}

/**
 * Returns a connection to the agent that must perform the step. Returns undefined if the step would
 * restore a row to a worker that is down.
 */
async function connectionForStep(
  step: MoveStep,
  key: MachineKey,
  regions: readonly Region[],
  states: readonly MoveState[],
  { failed }: RegionConnections,
): Promise<Region | undefined> {
  const at = regions.findIndex(({ name }) => name === step.region);
  const region = must(regions[at], "the region of a step");
  // Prefer the row's owner, unless its agent has already failed in this run.
  if (step.kind !== "arrive") {
    const owner = await atOwner(region, key);
    return failed.has(owner.client.url) ? region : owner;
  }
  // `arrive` restores a row, which only its own worker's agent may write. Any agent may write a row without a worker.
  const worker = step.row[states[at]?.worker_column ?? WORKER_COLUMN];
  return typeof worker === "string" && worker !== "" ? atWorker(region, worker) : region;
}
