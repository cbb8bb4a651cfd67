/**
 * Holds the rules that `patina fleet` applies when it adds hosts and regions to the fleet's plan (`fleet.json`). A host
 * can run at most one worker and one router, and a router on a worker's host gets different ports. A standalone fleet
 * has exactly one region and no routers, and stops being standalone when its first router is added.
 */
import { AppError } from "@patina/base";
import { GLOBAL_CLUSTER } from "@patina/operator";
import type { FleetHost, FleetPlan } from "./fleet-plan.js";

const isRouter = ({ cluster }: FleetHost): boolean => cluster === GLOBAL_CLUSTER;

/**
 * Throws `bad-request` if the plan is standalone but has routers, or does not have exactly one region. `wasStandalone`
 * selects the hint.
 */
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

/**
 * Sets `shares_host` on a router that has a worker's address. The flag is never cleared, so the router keeps its ports
 * after that worker is removed.
 */
export function withSharedHostFlag(machine: FleetHost, all: readonly FleetHost[]): FleetHost {
  const isSharing = isRouter(machine) && all.some((it) => !isRouter(it) && it.address === machine.address);
  return isSharing ? { ...machine, shares_host: true } : machine;
}

/** Whether two agents would need the same ports of one host. */
export function havePortConflict(a: FleetHost, b: FleetHost): boolean {
  // A worker and a router can share an address, but only if `shares_host` gives the router different ports.
  return a.address === b.address && (isRouter(a) === isRouter(b) || a.shares_host === b.shares_host);
}

/**
 * Returns the plan with the host added, or replaced if its name exists. Throws `bad-request` if another agent already
 * uses the address.
 */
export function withHost(plan: FleetPlan, wanted: FleetHost): { plan: FleetPlan; machine: FleetHost } {
  const existingHost = plan.machines.find((it) => it.cluster === wanted.cluster && it.name === wanted.name);
  // `named` puts a router's name in its configuration. A router that was added without this flag must not get it,
  // because it goes by its node id, and may own rows under that id.
  const isNamed = isRouter(wanted) && (existingHost === undefined || existingHost.named === true);
  const machine = withSharedHostFlag(isNamed ? { ...wanted, named: true } : wanted, plan.machines);
  // An existing host keeps its position in the list, because a cluster's first hosts are its gossip seeds.
  const index = plan.machines.findIndex((it) => it === existingHost);
  const conflictingHost = plan.machines.find((it, at) => at !== index && havePortConflict(it, machine));
  if (conflictingHost !== undefined) {
    throw new AppError(
      "bad-request",
      `${conflictingHost.cluster} ${conflictingHost.name} has the address ${machine.address}`,
      {
        hint: "A host can run one worker and one router, if the worker is added first. `patina workers remove NAME --revoke` takes an agent off the list.",
      },
    );
  }
  const machines = index === -1 ? [...plan.machines, machine] : plan.machines.with(index, machine);
  // `existing_regions` records the regions that ran before the fleet had routers.
  const endsStandalone = plan.standalone === true && isRouter(machine);
  const standaloneChanges = endsStandalone ? { standalone: undefined, existing_regions: plan.regions } : {};
  return { plan: { ...plan, ...standaloneChanges, machines }, machine };
}
