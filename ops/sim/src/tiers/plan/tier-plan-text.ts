/** Prints plans of fleets, and reads them from files. */
import { AppError } from "@patina/base";
import { describeTierPlan, type TierPlan } from "./tier-plan.ts";

/** One line for the fleet, then one per fault. */
export function tierPlanText(plan: TierPlan): string {
  return [
    describeTierPlan(plan),
    ...plan.faults.map(({ atMs, fault }) => `  ${String(Math.round(atMs)).padStart(6)} ms  ${JSON.stringify(fault)}`),
  ].join("\n");
}

/** Throws `bad-request` for an invalid plan. */
export function parseTierPlan(text: string): TierPlan {
  const hint = "Use the file that a failed run has written.";
  try {
    const plan = JSON.parse(text) as Partial<TierPlan>;
    if (typeof plan.regions === "number" && Array.isArray(plan.faults)) return plan as TierPlan;
  } catch (cause) {
    throw new AppError("bad-request", "the plan is not JSON", { cause, hint });
  }
  throw new AppError("bad-request", "the file is no plan of the tiers", { hint });
}
