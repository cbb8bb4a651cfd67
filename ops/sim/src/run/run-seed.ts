/**
 * Runs one seed: faults happen while clients write, then the core heals and must converge. Some rules are checked during the
 * run, the others at the end.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { assert } from "@patina/base";
import { checkNow, checkQuiet } from "../checkers/check.ts";
import type { PathName } from "../coverage/paths.ts";
import type { WrapStore } from "../machine/process.ts";
import { SCRATCH_DIR } from "../machine/scratch.ts";
import { type Plan, planOf } from "../plan/plan.ts";
import { World } from "../world/world.ts";

/** Virtual time for the healed core to converge: enough for several suspicions, redials and rounds of anti-entropy. */
const CONVERGE_WITHIN_MS = 60_000;
const LOOK_EVERY_MS = 500;
/** Steps between two checks during the run. */
const CHECK_EVERY_STEPS = 400;
/** Ten times as many as the largest runs need. A run that takes more never ends. */
const STEPS_MAX = 600_000;

export interface SeedResult {
  readonly seed: number;
  readonly plan: Plan;
  /** The findings of the checkers; empty if the seed passed. */
  readonly problems: readonly string[];
  readonly traceHash: string;
  readonly steps: number;
  readonly acknowledged: number;
  readonly virtualMs: number;
  /** Virtual time from healing to the first check without problems. */
  readonly convergedAfterMs: number | undefined;
  readonly paths: readonly PathName[];
}

export interface RunOptions {
  /** Replaces the seed's own plan, for example with a reduced one. */
  readonly plan?: Plan;
  readonly wrapStore?: WrapStore;
}

export function runSeed(seed: number, { plan = planOf(seed), wrapStore }: RunOptions = {}): SeedResult {
  const home = mkdtempSync(join(SCRATCH_DIR, `patina-sim-${seed}-`));
  const world = new World(seed, plan, home, wrapStore);
  try {
    const { problems, healedMs } = playOrBreakOff(world);
    const { traceHash, steps, nowMs, history, coverage } = world;
    return {
      seed,
      plan,
      problems,
      traceHash,
      steps,
      acknowledged: history.acknowledged.length,
      virtualMs: nowMs,
      convergedAfterMs: problems.length === 0 ? nowMs - healedMs : undefined,
      paths: [...coverage.seen],
    };
  } finally {
    world.stop();
    rmSync(home, { recursive: true, force: true });
  }
}

/** An assertion that fails in the cluster's own code is a finding as well. */
function playOrBreakOff(world: World): ReturnType<typeof play> {
  try {
    return play(world);
  } catch (thrown) {
    const { stack = "" } = thrown as Error;
    return {
      problems: [`X0: it broke off at ${world.nowMs} ms: ${stack.split("\n").slice(0, 6).join("\n  ")}`],
      healedMs: world.nowMs,
    };
  }
}

function play(world: World): { problems: readonly string[]; healedMs: number } {
  const { findings } = world.history;
  const look = (): void => {
    if (world.steps % CHECK_EVERY_STEPS === 0) checkNow(world, world.steps / CHECK_EVERY_STEPS);
    assert(world.steps < STEPS_MAX, "a run comes to an end");
  };
  world.start();
  world.runUntil(world.plan.faultsEndMs, look);
  // Stamps of a majority of wrong clocks have to fall due first. Any other wrong clock gets no extra time.
  const withinMs = CONVERGE_WITHIN_MS + world.clocks.sharedLeadMs(world.nowMs);
  world.heal();
  const healedMs = world.nowMs;
  let remaining: string[];
  do {
    world.runUntil(world.nowMs + LOOK_EVERY_MS, look);
    remaining = checkQuiet(world);
  } while (remaining.length > 0 && findings.length === 0 && world.nowMs < healedMs + withinMs);
  if (remaining.length === 0) checkNow(world, 0);
  return { problems: findings.length > 0 ? findings : remaining, healedMs };
}
