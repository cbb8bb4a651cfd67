/**
 * Finishes or cancels ("settles") one machine's interrupted move between regions. Each round reads the machine's row
 * and move note (the record of the move's progress) in every region, plans one step, and performs it at the agent of
 * the worker that owns the row.
 *
 * For example, a move from iad to fra stopped after fra had created its row. One step deletes the row in iad, another
 * marks the note in fra as finished, and the last round finds nothing to do.
 */
import { must } from "@patina/base";
import { type MoveStep, planSettling } from "@patina/moves";
import {
  type MachineKey,
  tryPerformStep,
  toMachineAt,
  readMoveState,
  type RegionConnection,
  STEPS_MAX,
} from "./move-regions.ts";
import { connectionForStep } from "./move-step-agent.ts";
import {
  type MoveProblem,
  SETTLE as ADVICE_TO_SETTLE,
  problemOfPlan,
  lostRowProblem,
  describeMissingStep,
} from "./open-move-problems.ts";
import type { SettleRun } from "./settle-run.ts";

/**
 * Settles one machine's move, and appends the performed steps to `taken`. Returns the problem if the move stays open.
 * Each `RegionConnection` is a connection to one agent of that region.
 */
export async function settleOne(
  key: MachineKey,
  initialRegions: readonly RegionConnection[],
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
    const index = regions.findIndex(({ name }) => name === step.region);
    const queriedAgent = must(regions[index], "the region of a step");
    // "worker-down" means that the step would restore a lost row, but the row's owner, which must do that, is down.
    const ownerAgent = await connectionForStep(step, key, queriedAgent, states[index], connections);
    // The move can continue without the lost row only if the operator has passed `--abandon`.
    if (ownerAgent === "worker-down" && abandons !== true) return lostRowProblem(step, key);
    // A read-only run reports the step instead of performing it.
    if (!mayWrite) return { problem: describeMissingStep(step), remedy: ADVICE_TO_SETTLE };

    if (ownerAgent === "worker-down") {
      // With `--abandon`, the move continues without the lost row.
      const noteOnlyStep = abandoningRow(step);
      if (await tryPerformStep(noteOnlyStep, key, regions, states)) taken.push(noteOnlyStep);
    } else if (ownerAgent.client.url === queriedAgent.client.url) {
      // The usual case: the state was read from the owner. If the state has changed since, the step writes nothing, and
      // the next round plans again.
      if (await tryPerformStep(step, key, regions, states)) taken.push(step);
    } else {
      // The state was read from another agent, but the owner's step must be planned from the owner's own state. Switch
      // to the owner, and read again in the next round.
      regions = regions.with(index, ownerAgent);
    }
  }
  return { problem: "it keeps changing", remedy: `Another client may be moving it. ${ADVICE_TO_SETTLE}` };
}

/** Turns a step that would restore a lost row into a `stay` step, which writes only the move note. */
function abandoningRow(step: MoveStep): MoveStep {
  return { ...step, kind: "stay" };
}
