/**
 * Reduces a failing plan to a smaller one that still fails. First it removes faults ("delta debugging", Zeller and Hildebrandt
 * 2002), then it resets the other settings to their simplest values. Every attempt is a run.
 */
import { PERFECT_NETWORK, type Plan } from "../plan/plan.ts";

/** The part of a plan that all simulations share. */
interface WithFaults {
  readonly faults: readonly unknown[];
}

/** Returns a simpler plan, or the same one. */
export type Simplify<P> = (plan: P) => P;

export interface Shrunk<P = Plan> {
  readonly plan: P;
  readonly runs: number;
}

/** `fails` runs a plan. Returns the smallest failing plan that was found in `runsMax` runs. */
export function shrinkPlan<P extends WithFaults>(
  plan: P,
  fails: (plan: P) => boolean,
  { simpler, runsMax }: { readonly simpler: readonly Simplify<P>[]; readonly runsMax: number },
): Shrunk<P> {
  let runs = 0;
  let smallest = plan;
  const take = (candidate: P): boolean => {
    if (runs >= runsMax) return false;
    runs++;
    if (!fails(candidate)) return false;
    smallest = candidate;
    return true;
  };
  dropFaults(plan, take);
  for (const simplify of simpler) while (isSimpler(simplify(smallest), smallest) && take(simplify(smallest)));
  return { plan: smallest, runs };
}

/** Removes ever smaller parts of the list, as long as the plan still fails without them. */
function dropFaults<P extends WithFaults>(plan: P, take: (plan: P) => boolean): void {
  let faults = plan.faults;
  for (let size = faults.length; size >= 1; size = Math.floor(size / 2)) {
    for (let at = 0; at < faults.length;) {
      const rest = [...faults.slice(0, at), ...faults.slice(at + size)];
      if (take({ ...plan, faults: rest })) faults = rest;
      else at += size;
    }
  }
}

/** Simplifications for the plan of one cluster. */
export const SIMPLER_CLUSTER: readonly Simplify<Plan>[] = [
  (plan) => ({ ...plan, network: PERFECT_NETWORK }),
  (plan) => ({ ...plan, network: { ...plan.network, lossProbability: 0 } }),
  (plan) => ({ ...plan, network: { ...plan.network, duplicateProbability: 0 } }),
  (plan) => ({ ...plan, network: { ...plan.network, detourProbability: 0 } }),
  (plan) => ({ ...plan, network: { ...plan.network, isAsymmetric: false, delayMaxMs: PERFECT_NETWORK.delayMaxMs } }),
  (plan) => ({ ...plan, lost: [] }),
  (plan) => ({ ...plan, evictAfterMs: undefined }),
  (plan) => ({ ...plan, broadcasts: true }),
  (plan) => ({ ...plan, directMembersMax: Math.max(plan.directMembersMax, plan.nodes) }),
  (plan) => ({ ...plan, clockDrifts: plan.clockDrifts.map(() => 0) }),
  (plan) => ({ ...plan, clockOffsetsMs: plan.clockOffsetsMs.map(() => 0) }),
  (plan) => ({ ...plan, writes: Math.floor(plan.writes / 2) }),
  withoutLastNode,
];

/** Removes the last node if no fault needs it, but keeps at least two nodes. */
function withoutLastNode(plan: Plan): Plan {
  const last = plan.nodes - 1;
  const isNeeded = plan.lost.includes(last) || plan.faults.some(({ fault }) => "node" in fault && fault.node === last);
  if (last < 2 || isNeeded) return plan;
  const faults = plan.faults.map(({ atMs, fault }) => ({
    atMs,
    fault: fault.kind === "partition" ? { ...fault, cut: fault.cut.filter((way) => !way.includes(last)) } : fault,
  }));
  return { ...plan, nodes: last, faults };
}

function isSimpler(a: WithFaults, b: WithFaults): boolean {
  return JSON.stringify(a) !== JSON.stringify(b);
}
