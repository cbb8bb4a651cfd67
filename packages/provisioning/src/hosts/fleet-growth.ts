/** The rules for adding hosts and regions: which agents may share a host, and when a fleet is standalone. */
import { AppError } from "@patina/base";
import { GLOBAL_CLUSTER } from "@patina/operator";
import type { FleetPlan, Machine } from "./fleet-dir.js";

const isRouter = ({ cluster }: Machine): boolean => cluster === GLOBAL_CLUSTER;

/** Throws `bad-request` unless the plan may be standalone, or is not. `wasStandalone` chooses the remedy. */
export function checkStandalone({ standalone, regions, machines }: FleetPlan, wasStandalone: boolean): void {
  if (standalone !== true) return;
  if (regions.length !== 1) {
    throw new AppError(
      "bad-request",
      `a standalone fleet has exactly one region, but this one would have ${regions.length}`,
      {
        hint: wasStandalone
          ? "Add routers first, for example on a worker's host: `patina fleet add router-1 --global --address HOST --ssh`."
          : "Leave out --standalone, and add routers with `patina fleet add NAME --global --address HOST`.",
      },
    );
  }
  if (machines.some(isRouter))
    throw new AppError("bad-request", "this fleet has routers, so it cannot be standalone", {
      hint: "Leave out --standalone.",
    });
}

/** Marks a router that is at a worker's address. It keeps the mark, and so its ports, after that worker is removed. */
export function markedIfSharing(machine: Machine, all: readonly Machine[]): Machine {
  const isSharing = isRouter(machine) && all.some((it) => !isRouter(it) && it.address === machine.address);
  return isSharing ? { ...machine, shares_host: true } : machine;
}

/** Whether two agents would need the same ports of one host. */
export function collide(a: Machine, b: Machine): boolean {
  return a.address === b.address && (isRouter(a) === isRouter(b) || a.shares_host === b.shares_host);
}

/** Adds a host, or replaces the one with its name. The first router ends a standalone fleet. Throws `bad-request` for a taken address. */
export function withMachine(plan: FleetPlan, wanted: Machine): { plan: FleetPlan; machine: Machine } {
  const before = plan.machines.find((it) => it.cluster === wanted.cluster && it.name === wanted.name);
  const isNamed = isRouter(wanted) && (before === undefined || before.named === true);
  const machine = markedIfSharing(isNamed ? { ...wanted, named: true } : wanted, plan.machines);
  // A known host keeps its place, because the first hosts are everybody's seeds.
  const place = plan.machines.findIndex((it) => it === before);
  const taken = plan.machines.find((it, at) => at !== place && collide(it, machine));
  if (taken !== undefined) {
    throw new AppError("bad-request", `${taken.cluster} ${taken.name} has the address ${machine.address}`, {
      hint: "A host can run one worker and one router, if the worker is added first. `patina workers remove NAME --revoke` takes an agent off the list.",
    });
  }
  const machines = place === -1 ? [...plan.machines, machine] : plan.machines.with(place, machine);
  const ended =
    plan.standalone === true && isRouter(machine) ? { standalone: undefined, existing_regions: plan.regions } : {};
  return { plan: { ...plan, ...ended, machines }, machine };
}
