/**
 * Decides whether the address of a dead worker's machine belongs to someone else by now. Clouds reuse the addresses of
 * terminated hosts, and failing open to such a machine would connect its clients to another app.
 *
 * For example, `iad-2` runs `payroll` at 10.0.0.50:8080, and dies. Either of these facts shows that `payroll` is gone:
 *
 * - The new worker `iad-3` gossips at 10.0.0.50:7946, as `iad-2` did.
 * - `iad-3` is at 10.0.0.50, and has registered `wiki` at 10.0.0.50:8080.
 */
import { type Address, formatAddress, parseAddress } from "./address.ts";
import { type AgentSeen, HOST_STATES, type HostState, isAgentReachable } from "./host-states.ts";
import type { WorkersDown } from "./worker-health.ts";

export interface AddressUse {
  /** The workers to which lookups could fail open, each with its unreachable hosts. */
  readonly dead: ReadonlyMap<string, readonly DeadHost[]>;
  /** The running workers, by the host of their gossip address. Empty while no worker is dead. */
  readonly running: ReadonlyMap<string, readonly string[]>;
}

interface DeadHost {
  /** The host of its gossip address, if that is known. */
  readonly host: string | undefined;
  /** The worker that has got its gossip address and port, even if that one's agent has stopped since. */
  readonly successor: string | undefined;
}

export const NO_DEAD_WORKERS: AddressUse = { dead: new Map(), running: new Map() };

export function findAddressUse(
  agents: readonly AgentSeen[],
  down: WorkersDown,
  stateOf: (node: string) => HostState,
): AddressUse {
  const mayFailOpen = (worker: string): boolean => down.has(worker) && down.get(worker)?.exclusion === undefined;
  if (![...down.keys()].some(mayFailOpen)) return NO_DEAD_WORKERS;
  const hosts = agents.flatMap((agent) => {
    const { worker } = agent;
    if (worker === undefined) return [];
    const address = parseAddress(agent.address ?? "");
    const { traffic } = HOST_STATES[stateOf(agent.node)];
    return {
      worker,
      host: address?.host,
      gossip: address && formatAddress(address.host, address.port),
      // A worker keeps its address while its agent restarts.
      isRunning: isAgentReachable(agent) || traffic === "yes",
      isDead: traffic === "last-resort" && mayFailOpen(worker),
      departedAgoMs: agent.departure?.agoMs,
    };
  });

  const running = new Map<string, string[]>();
  // The last worker to depart from an address keeps it, because its services may outlive its agent.
  const departed = hosts.filter(({ gossip, departedAgoMs }) => gossip !== undefined && departedAgoMs !== undefined);
  departed.sort((a, b) => (b.departedAgoMs ?? 0) - (a.departedAgoMs ?? 0));
  const lastDepartedAt = new Map(departed.map(({ gossip, worker }) => [gossip, worker]));
  const workerAt = new Map<string | undefined, string>();
  for (const { worker, host, gossip, isRunning } of hosts) {
    if (!isRunning || host === undefined || mayFailOpen(worker)) continue;
    running.set(host, [...(running.get(host) ?? []), worker]);
    workerAt.set(gossip, worker);
  }
  const dead = new Map<string, DeadHost[]>();
  for (const { worker, host, gossip, isDead, departedAgoMs } of hosts) {
    if (!isDead) continue;
    const last = workerAt.get(gossip) ?? (departedAgoMs === undefined ? undefined : lastDepartedAt.get(gossip));
    dead.set(worker, [...(dead.get(worker) ?? []), { host, successor: last === worker ? undefined : last }]);
  }
  return { dead, running };
}

interface MachineOnDeadWorker {
  readonly worker: string;
  readonly app: string;
  readonly address: Address;
}

/** What the region's rows say about a machine's address. They are read only if the answer depends on them. */
interface Registrations {
  /** The apps that a running worker has at this address. */
  appsOf(worker: string): readonly string[];
  /** Whether another worker has registered the same app at this address, as for an external service. */
  isShared(): boolean;
}

/** Returns the worker that has taken over the machine's address, if any has. */
export function newOwnerOfAddress(
  { worker, app, address }: MachineOnDeadWorker,
  { dead, running }: AddressUse,
  registrations: Registrations,
): string | undefined {
  const hosts = dead.get(worker) ?? [];
  const atAddress = hosts.find(({ host, successor }) => host === address.host && successor !== undefined);
  if (atAddress !== undefined) return atAddress.successor;
  // A container with an address of its own has ended with its host.
  const isReplaced = hosts.length > 0 && hosts.every(({ successor }) => successor !== undefined);
  if (isReplaced && !registrations.isShared()) return hosts[0]?.successor;

  const neighbours = running.get(address.host) ?? [];
  // One server may have several names.
  if (neighbours.some((it) => registrations.appsOf(it).includes(app))) return undefined;
  return neighbours.find((it) => registrations.appsOf(it).length > 0);
}
