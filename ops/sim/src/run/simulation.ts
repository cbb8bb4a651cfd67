/** The two simulations, of one cluster and of a fleet, with one interface for the command and its threads. */
import { PATHS, RARER_PATHS } from "../coverage/paths.ts";
import { parsePlan, planText } from "../plan/plan-text.ts";
import { TIER_PATHS } from "../tiers/checkers/findings.ts";
import { parseTierPlan, tierPlanText } from "../tiers/plan/tier-plan-text.ts";
import { runTierSeed } from "../tiers/run/run-tier-seed.ts";
import { tierFailureText } from "../tiers/run/tier-failure.ts";
import { failureText } from "./failure.ts";
import { runSeed } from "./run-seed.ts";

/** Plain data, so that threads can send it. */
export interface Outcome {
  readonly seed: number;
  readonly problems: readonly string[];
  readonly traceHash: string;
  readonly steps: number;
  readonly virtualMs: number;
  readonly paths: readonly string[];
  /** The plan and the outcome in a few lines. */
  readonly text: string;
}

export interface Simulation {
  /** The rare paths that its seeds should take. */
  readonly paths: readonly string[];
  /** `plan` is a reduced plan as JSON, to replace the seed's own. Throws if it is invalid. */
  run(seed: number, plan?: string): Outcome;
  /** Runs the seed again, reduces its plan, and describes the failure. */
  explain(seed: number): string;
}

export const SIMULATIONS: Readonly<Record<"cluster" | "tiers", Simulation>> = {
  cluster: {
    paths: [...PATHS, ...RARER_PATHS],
    run: (seed, text) => {
      const result = runSeed(seed, text === undefined ? {} : { plan: parsePlan(text) });
      const { plan, steps, acknowledged, convergedAfterMs, traceHash } = result;
      const end = `converged ${convergedAfterMs} ms after healing; ${steps} steps, ${acknowledged} acknowledged, trace ${traceHash}`;
      return outcomeOf(result, `${planText(plan)}\n${end}`);
    },
    explain: (seed) => failureText(runSeed(seed)),
  },
  tiers: {
    paths: TIER_PATHS,
    run: (seed, text) => {
      const result = runTierSeed(seed, text === undefined ? undefined : parseTierPlan(text));
      const { plan, steps, quietAfterMs, traceHash } = result;
      const end = `the index was true ${quietAfterMs} ms after healing; ${steps} steps, trace ${traceHash}`;
      return outcomeOf(result, `${tierPlanText(plan)}\n${end}`);
    },
    explain: (seed) => tierFailureText(runTierSeed(seed)),
  },
};

function outcomeOf(
  { seed, problems, traceHash, steps, virtualMs, paths }: Omit<Outcome, "text">,
  text: string,
): Outcome {
  return { seed, problems, traceHash, steps, virtualMs, paths, text };
}
