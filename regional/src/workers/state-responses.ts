/** Builds the responses that describe a region and its workers, for the routes behind `patina workers`. */
import type { API, GivenAnswer } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { WHOLE_REGION } from "@patina/endpoints";
import type { WorkerTracking } from "./worker-tracking.ts";
import { machineCounts } from "./worker-rows.ts";

interface StateSources {
  readonly daemon: Daemon;
  readonly workers: WorkerTracking;
}

export type WorkerState = GivenAnswer<typeof API.getWorker>;

export function regionState({ daemon: { database }, workers }: StateSources): GivenAnswer<typeof API.getRegion> {
  const seconds = database.orders.of(WHOLE_REGION)["auto-remove"]?.detail;
  const drained = workers.availability.isRegionDrained;
  return { region: database.cluster.name, drained, auto_remove_seconds: seconds ?? null };
}

export function workerState(parts: StateSources, worker: string): WorkerState {
  const { database } = parts.daemon;
  const { workers, availability } = parts.workers;
  const downReason = workers.down.has(worker) ? "down" : null;
  const isExcludedOnRequest = availability.requestedExclusionOf(worker) !== undefined;
  return {
    region: database.cluster.name,
    worker,
    agent: agentState(workers, worker),
    hosts: workers.nodesOf(worker).map((node) => ({ node, state: workers.stateOf(node) })),
    // Despite its name, `drained` is also true after a shutdown or a removal, including an automatic removal.
    drained: isExcludedOnRequest || availability.isAutoRemoved(worker),
    out: availability.exclusionOf(worker) ?? (availability.isRegionDrained ? "region-drained" : downReason),
    avoided: availability.unconfirmed.get(worker),
    registrars: Object.fromEntries(
      availability.leasesOf(worker).map((it) => [it.source, it.isLapsed ? "silent" : "running"]),
    ),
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

function agentState(workers: WorkerTracking["workers"], worker: string): WorkerState["agent"] {
  const agents = workers.agentsOf(worker); // Unlike `nodesOf`, this includes nodes that had the name in the past.
  if (agents.length === 0) return "none";
  if (workers.reachableNodesOf(worker).length > 0) return "running";
  const absence = workers.down.get(worker);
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
  const { workers } = parts.workers;
  const { database, nodeId, apiUrl } = daemon;
  const apis = new Map([...daemon.members().map((it) => [it.nodeId, it.meta.api] as const), [nodeId, apiUrl]]);
  const agents = [...database.workers.all()].map(([node, worker]) => {
    return {
      worker,
      node,
      api: apis.get(node) ?? null,
      state: workers.down.get(worker)?.state ?? ("up" as const),
    };
  });
  const list = { ...regionState(parts), self: database.owners.self.worker, workers: agents };
  if (!isDetailed) return list;
  const counts = machineCounts(database);
  const names = [...new Set([...workers.names(), ...counts.keys()])].sort();
  return { ...list, details: names.map((it) => ({ ...workerState(parts, it), machines: counts.get(it) ?? 0 })) };
}
