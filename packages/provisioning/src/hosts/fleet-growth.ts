/**
 * The rules for adding hosts and regions to the fleet's plan (`fleet.json`). Each entry of its `machines` is one agent:
 * a worker, which belongs to a region, or a router, which serves the index that connects the regions.
 *
 * A "standalone" fleet has one region and no routers. To grow it, the operator first adds a router, for example on a
 * worker's host. That router gets the flag `shares_host`, which gives it different ports. A host can run at most one
 * worker and one router.
 */
import { AppError } from "@patina/base";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { type FleetHost, type FleetPlan, portsOf, withoutDefaultPorts } from "./fleet-plan.ts";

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

/** Whether two agents have one address, although they are not a worker and the router that shares its host. */
function haveAddressConflict(a: FleetHost, b: FleetHost): boolean {
  return a.address === b.address && (isRouter(a) === isRouter(b) || a.shares_host === b.shares_host);
}

/** Whether two agents cannot run together, because of their addresses or their ports. */
export function havePortConflict(a: FleetHost, b: FleetHost): boolean {
  return haveAddressConflict(a, b) || (a.address === b.address && repeatedPort([a, b], {}) !== undefined);
}

/** The fleet's settings that give every worker further listeners. */
type WorkerSettings = Pick<FleetPlan, "dns" | "register">;

/** Matches the registrar's flag `--consul`, and its address if it has one. */
const CONSUL_FLAG = /(?:^|\s)--consul(?:(?:=|\s+)([^-\s]\S*))?(?:\s|$)/;
const CONSUL_PORT = "8500";

/** Throws `bad-request` if two listeners at one address would have the same port. */
export function checkPorts(machines: readonly FleetHost[], settings: WorkerSettings): void {
  for (const { address } of machines.filter(({ ports }) => ports !== undefined)) {
    const agents = machines.filter((it) => it.address === address);
    const cause = repeatedPort(agents, settings);
    if (cause === undefined) continue;
    throw new AppError("bad-request", `at ${address}, ${cause}`, {
      hint: "Choose different ports for --api-port, --gossip-port, the fleet's --dns and the registrar's --consul.",
    });
  }
}

/** Describes two listeners of one host's `agents` that have the same port, if there are any. */
function repeatedPort(agents: readonly FleetHost[], { dns, register = "" }: WorkerSettings): string | undefined {
  const consul = CONSUL_FLAG.exec(register);
  const ofWorkers = [
    { what: "DNS", address: dns },
    { what: "the registrar's Consul API", address: consul === null ? undefined : (consul[1] ?? CONSUL_PORT) },
  ].flatMap(({ what, address }) => (address === undefined ? [] : { what, port: Number(address.split(":").at(-1)) }));
  const listeners = agents.flatMap((agent) => [
    { what: `the API of ${agent.name}`, port: portsOf(agent).api },
    { what: `the gossip of ${agent.name}`, port: portsOf(agent).gossip },
    ...(isRouter(agent) ? [] : ofWorkers),
  ]);
  for (const [at, { what, port }] of listeners.entries()) {
    const other = listeners.slice(at + 1).find((it) => it.port === port);
    if (other !== undefined) return `${what} and ${other.what} would both use port ${port}`;
  }
  return undefined;
}

/**
 * Returns the plan with the host added, or replaced if its name exists. Throws `bad-request` if another agent already
 * uses the same ports at that address.
 */
export function withHost(plan: FleetPlan, wanted: FleetHost): { plan: FleetPlan; machine: FleetHost } {
  const existingHost = plan.machines.find((it) => it.cluster === wanted.cluster && it.name === wanted.name);
  // A router with the flag `named` identifies itself by its name, and any other by its node id. New routers get the
  // flag. An existing router stays as it is, because database rows may record that node id as their owner.
  const isNamed = isRouter(wanted) && (existingHost === undefined || existingHost.named === true);
  const machine = withoutDefaultPorts(withSharedHostFlag(isNamed ? { ...wanted, named: true } : wanted, plan.machines));
  // An existing host keeps its position in the list, because a cluster's first hosts are its gossip seeds.
  const index = plan.machines.findIndex((it) => it === existingHost);
  const conflictingHost = plan.machines.find((it, at) => at !== index && haveAddressConflict(it, machine));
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
  checkPorts(machines, plan);
  // The first router must find the region that is already running, so its configuration will list workers to contact
  // in each of the `existing_regions`.
  const endsStandalone = plan.standalone === true && isRouter(machine);
  const standaloneChanges = endsStandalone ? { standalone: undefined, existing_regions: plan.regions } : {};
  const origin = plan.origin && "new"; // From now on, any checkpoints in the store may be the fleet's own.
  return { plan: { ...plan, ...standaloneChanges, origin, machines }, machine };
}
