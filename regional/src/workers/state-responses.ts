/**
 * Builds the responses that describe a region and its workers, for the routes behind `patina workers`. A worker is a
 * name such as `iad-2`. Several hosts may have used that name, and each host's agent is a node with its own id.
 */
import type { API, GivenAnswer } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { WHOLE_REGION } from "@patina/endpoints";
import type { WorkerTracking } from "./worker-parts.js";
import { machineCounts } from "./worker-rows.js";

interface StateSources {
  readonly daemon: Daemon;
  /** `workers.workers`, called `liveness` below, knows who is up. `workers.availability` knows who gets traffic. */
  readonly workers: WorkerTracking;
}

export type WorkerState = GivenAnswer<typeof API.getWorker>;

export function regionState({ daemon: { database }, workers }: StateSources): GivenAnswer<typeof API.getRegion> {
  // Orders are the replicated administrative settings of a worker or of the region.
  const seconds = database.orders.of(WHOLE_REGION)["auto-remove"]?.detail;
  const drained = workers.availability.isRegionDrained;
  return { region: database.cluster.name, drained, auto_remove_seconds: seconds ?? null };
}

export function workerState(
  { daemon: { database }, workers: { workers: liveness, availability } }: StateSources,
  worker: string,
): WorkerState {
  const downReason = liveness.down.has(worker) ? "down" : null;
  // An exclusion keeps all traffic from a worker. Three exclusions can be requested: a drain, a shutdown and a removal.
  const isExcludedOnRequest = availability.requestedExclusionOf(worker) !== undefined;
  return {
    region: database.cluster.name,
    worker,
    agent: agentState(liveness, worker),
    hosts: liveness.nodesOf(worker).map((node) => ({ node, state: liveness.stateOf(node) })),
    // Despite its name, `drained` is also true after a shutdown or a removal, including an automatic removal.
    drained: isExcludedOnRequest || availability.isAutoRemoved(worker),
    // Why the worker gets no traffic. `exclusionOf` returns any exclusion, even an unrequested one such as an eviction.
    out: availability.exclusionOf(worker) ?? (availability.isRegionDrained ? "region-drained" : downReason),
    // Why lookups prefer other workers although this worker is running, for example `flapping`.
    avoided: availability.unconfirmed.get(worker),
    // The processes that register this worker's machines, by name. A registrar is `silent` if its lease has expired.
    registrars: Object.fromEntries(
      availability.leasesOf(worker).map((it) => [it.source, it.isLapsed ? "silent" : "running"]),
    ),
    // Set while the worker is moving to another region.
    transfer: database.orders.of(worker).transfer === undefined ? undefined : true,
  };
}

/**
 * Whether the worker keeps its traffic only because this agent cannot confirm its failure. A borrowed list reflects the
 * lender's contact with the worker, so this agent's own lack of contact then says nothing.
 */
export function isListedWithoutContact(
  { agent }: Pick<WorkerState, "agent">,
  { canBorrow }: { readonly canBorrow: boolean },
): boolean {
  return agent === "unheard" && !canBorrow;
}

function agentState(liveness: WorkerTracking["workers"], worker: string): WorkerState["agent"] {
  const agents = liveness.agentsOf(worker); // Unlike `nodesOf`, this includes nodes that had the name in the past.
  if (agents.length === 0) return "none";
  if (liveness.reachableNodesOf(worker).length > 0) return "running";
  const absence = liveness.down.get(worker);
  if (absence !== undefined) return absence.state;
  // A worker that does not count as down yet has either just stopped, or has had no contact with this agent.
  return agents.some(({ state }) => state === "left") ? "left" : "unheard";
}

/**
 * Lists the region's workers. The response's `workers` has an entry for each agent. With `isDetailed`, the response
 * also has `details`, with an entry for each worker name, including names that have machines but no agent.
 */
export function workerList(parts: StateSources, isDetailed: boolean): GivenAnswer<typeof API.listWorkers> {
  const { daemon } = parts;
  const { workers: liveness } = parts.workers;
  const { database, nodeId, apiUrl } = daemon;
  const apis = new Map([...daemon.members().map((it) => [it.nodeId, it.meta.api] as const), [nodeId, apiUrl]]);
  // `database.workers` maps each node id to its worker name.
  const agents = [...database.workers.all()].map(([node, worker]) => {
    return {
      worker,
      node,
      api: apis.get(node) ?? null,
      state: liveness.down.get(worker)?.state ?? ("up" as const),
    };
  });
  const list = { ...regionState(parts), self: database.owners.self.worker, workers: agents };
  if (!isDetailed) return list;
  const counts = machineCounts(database);
  const names = [...new Set([...liveness.names(), ...counts.keys()])].sort();
  return { ...list, details: names.map((it) => ({ ...workerState(parts, it), machines: counts.get(it) ?? 0 })) };
}
