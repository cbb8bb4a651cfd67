/**
 * Runs one seed of a fleet: faults happen while machines change and callers ask, then everything heals. The index must then
 * match the regions, and updates that keep every app's class must not change it.
 */
import { assert } from "@patina/base";
import { checkTiersQuiet, TierChecks } from "../checkers/check-tiers.ts";
import type { TierPath } from "../checkers/findings.ts";
import { type TierPlan, tierPlanOf } from "../plan/tier-plan.ts";
import { APPS } from "../world/tier-clients.ts";
import { TIER_LOOK_EVERY_MS, TierWorld } from "../world/tier-world.ts";

/** After healing, the index may be wrong for this long. */
const QUIET_WITHIN_MS = 10_000;
/** When an operator looks at the withdrawals that the brake holds, and confirms them. */
const OPERATOR_AFTER_MS = 2500;
const QUIET_UPDATES = 30;
const QUIET_UPDATES_MS = 3000;
const STEPS_MAX = 1_000_000;

export interface TierSeedResult {
  readonly seed: number;
  readonly plan: TierPlan;
  /** The findings of the checkers; empty if the seed passed. */
  readonly problems: readonly string[];
  readonly traceHash: string;
  readonly steps: number;
  readonly virtualMs: number;
  /** Virtual time from healing to the first check without problems. */
  readonly quietAfterMs: number;
  readonly paths: readonly TierPath[];
}

export function runTierSeed(seed: number, plan: TierPlan = tierPlanOf(seed)): TierSeedResult {
  const world = new TierWorld(seed, plan);
  let quietAfterMs = 0;
  try {
    quietAfterMs = play(world);
  } catch (thrown) {
    const { stack = "" } = thrown as Error;
    world.findings.violated("X0", `it broke off at ${world.nowMs} ms: ${stack.split("\n").slice(0, 6).join("\n  ")}`);
  }
  const { findings, traceHash, steps, nowMs } = world;
  const { problems } = findings;
  return { seed, plan, problems, traceHash, steps, virtualMs: nowMs, quietAfterMs, paths: [...findings.paths] };
}

function play(world: TierWorld): number {
  const checks = new TierChecks(world);
  const runFor = (forMs: number): void => {
    const endMs = world.nowMs + forMs;
    while (world.nowMs < endMs) {
      world.runUntil(Math.min(endMs, world.nowMs + TIER_LOOK_EVERY_MS));
      world.truth.look();
      checks.checkNow();
      world.brakes.check();
      world.views.look();
      assert(world.steps < STEPS_MAX, "a run comes to an end");
    }
  };
  world.start();
  runFor(world.plan.faultsEndMs);
  world.heal();
  const quietAfterMs = untilQuiet(world, runFor);
  runFor(QUIET_WITHIN_MS - quietAfterMs);
  if (world.findings.problems.length === 0) updateQuietly(world, runFor);
  return quietAfterMs;
}

function untilQuiet(world: TierWorld, runFor: (forMs: number) => void): number {
  const healedMs = world.nowMs;
  let remaining: string[];
  do {
    runFor(TIER_LOOK_EVERY_MS);
    if (world.nowMs - healedMs >= OPERATOR_AFTER_MS) confirmWithdrawals(world);
    remaining = checkTiersQuiet(world);
  } while (remaining.length > 0 && world.nowMs < healedMs + QUIET_WITHIN_MS);
  for (const problem of remaining) world.findings.violated(...splitOnce(problem));
  return world.nowMs - healedMs;
}

function splitOnce(problem: string): [string, string] {
  const at = problem.indexOf(": ");
  return [problem.slice(0, at), problem.slice(at + 2)];
}

function confirmWithdrawals(world: TierWorld): void {
  for (const region of world.regions) {
    for (const agent of region.agents) {
      if ((agent.publisher?.counts.held ?? 0) === 0) continue;
      world.findings.tookPath("an operator confirmed withdrawals");
      region.step(agent, { kind: "confirm-withdrawals" });
    }
  }
}

/** T10: updates that keep an app's class write nothing in the global tier, and send it only heartbeats and audits. */
function updateQuietly(world: TierWorld, runFor: (forMs: number) => void): void {
  const sent = (): number => {
    return world.regions.reduce((sum, { agents }) => {
      return sum + agents.reduce((all, { publisher }) => all + (publisher?.counts.published ?? 0), 0);
    }, world.globals.placementsWritten);
  };
  const before = sent();
  for (let i = 0; i < QUIET_UPDATES; i++) {
    for (const region of world.regions) world.clients.updateQuietly(region);
    runFor(QUIET_UPDATES_MS / QUIET_UPDATES);
  }
  world.views.expectRight(APPS);
  runFor(QUIET_UPDATES_MS);
  if (sent() !== before)
    world.findings.violated("T10", `updates without a transition sent ${sent() - before} rows across the tiers`);
  for (const problem of checkTiersQuiet(world)) world.findings.violated(...splitOnce(problem));
}
