/** Describes a failed seed: its problems, the smallest plan that still fails, and the commands to replay both. */
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { WrapStore } from "../machine/process.ts";
import { describePlan } from "../plan/plan.ts";
import { planText } from "../plan/plan-text.ts";
import { shrinkPlan, type Shrunk, SIMPLER_CLUSTER } from "../shrink/shrink.ts";
import { runSeed, type SeedResult } from "./run-seed.ts";

/** A seed takes some 200 ms, so these runs take half a minute at most. */
const SHRINK_RUNS_MAX = 150;

/** Reduces the plan as long as it breaks the same rule. */
export function shrinkFailure({ seed, plan, problems }: SeedResult, wrapStore?: WrapStore): Shrunk {
  const rules = new Set(problems.map(ruleOf));
  const run = { ...(wrapStore === undefined ? {} : { wrapStore }) };
  return shrinkPlan(
    plan,
    (smaller) => runSeed(seed, { ...run, plan: smaller }).problems.some((it) => rules.has(ruleOf(it))),
    { simpler: SIMPLER_CLUSTER, runsMax: SHRINK_RUNS_MAX },
  );
}

/** Also writes the smallest plan to a file, for `--plan`. */
export function failureText(result: SeedResult): string {
  const { seed, plan, problems } = result;
  const shrunk = shrinkFailure(result);
  const file = join(tmpdir(), `patina-sim-${seed}.plan.json`);
  writeFileSync(file, JSON.stringify(shrunk.plan));
  return [
    `seed ${seed} FAILED (${describePlan(plan)})`,
    ...problems.map((problem) => `  ${problem}`),
    `  replay: npm run sim -- --seed ${seed}`,
    `the smallest plan that still fails, after ${shrunk.runs} runs: ${planText(shrunk.plan)}`,
    `  replay: npm run sim -- --seed ${seed} --plan ${file}`,
  ].join("\n");
}

function ruleOf(problem: string): string {
  return problem.slice(0, problem.indexOf(":"));
}
