/**
 * Given one agent's URL (its `api`), the CLI discovers the whole fleet, one cluster at a time. This file asks a
 * cluster's agents for its members, its checkpoint store and the routers' addresses. The `remembered` fleet, which the
 * previous discovery saved, supplies more addresses to try.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, isUpFor } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { type Fleet, type FleetAgent, GLOBAL_CLUSTER, rememberClusterOfUrl, upgradeToHttps } from "@patina/operator";

export const TIMEOUT_MS = 3000;
/**
 * The maximum number of agents that are asked for a cluster's members. If none of them responds, the cluster counts as
 * down.
 */
export const ASKED_MAX = 5;

type MembersDocument = Answer<typeof API.listMembers>;

type Member = MembersDocument["self"];

export interface Cluster {
  readonly name: string;
  readonly up: readonly FleetAgent[];
  readonly down: readonly FleetAgent[];
  /** The members whose address the responding agent does not know, as a map from node id to name. */
  readonly unheard?: ReadonlyMap<string, string>;
  /** The URL of the checkpoint store. */
  readonly store: string | undefined;
  /** The URLs of the routers. */
  readonly routers: readonly string[];
  /** The URL of the agent that responded, if any did. */
  readonly respondingApi: string | undefined;
  /** The member that responded. */
  readonly self?: Member;
  /** Whether this is a single region that runs without routers. */
  readonly isStandalone?: boolean;
}

/**
 * Returns a cluster as the first responding agent sees it. If none responds, its last known agents are listed as down.
 */
export async function findCluster(
  name: string,
  apis: readonly string[],
  remembered: Fleet | undefined,
): Promise<Cluster> {
  const lastKnown = rememberedAgentsIn(remembered, name);
  const remainingRequests = new AbortController();
  const candidates = new Set([...apis, ...lastKnown.map(({ api }) => api)]);
  const requests = [...candidates].slice(0, ASKED_MAX).map(async (api) => {
    await confirmCluster(api, name, { signal: remainingRequests.signal });
    const found = await clusterAt(api, TIMEOUT_MS, remainingRequests.signal);
    if (found.name === name) return found;
    throw new AppError("agent-unreachable", `${api} now belongs to ${found.name}`);
  });
  try {
    return await Promise.any(requests);
  } catch {
    // If the command needs this cluster, it will hit the same errors and report them.
    const down = lastKnown.length > 0 ? lastKnown : apis.map((api) => ({ name: new URL(api).host, api }));
    return {
      name,
      up: [],
      down,
      store: remembered?.checkpoints_by_cluster?.[name],
      routers: [],
      respondingApi: undefined,
    };
  } finally {
    remainingRequests.abort();
  }
}

export function rememberedAgentsIn(remembered: Fleet | undefined, name: string): readonly FleetAgent[] {
  return (name === GLOBAL_CLUSTER ? remembered?.global : remembered?.regions[name]) ?? [];
}

/** Returns the cluster as the agent at `api` sees it. A credential is sent only if the URL's cluster is known. */
export async function clusterAt(api: string, timeoutMs: number, signal?: AbortSignal): Promise<Cluster> {
  const client = new PatinaClient(api, { timeoutMs });
  const options = signal === undefined ? {} : { signal };
  const { cluster, self, members, unheard = [], names: routerNames } = await client.call(API.listMembers, options);
  const setup = await client.callIfRouteExists(API.getFleet, options);
  const { workers = [] } = (await client.callIfRouteExists(API.listWorkers, options)) ?? {};

  const workerNames = new Map(workers.map(({ node, worker }) => [node, worker]));
  const nameOf = (node: string): string => workerNames.get(node) ?? routerNames?.[node] ?? node.slice(0, 8);
  const asSortedAgents = (list: readonly Member[]): FleetAgent[] =>
    list
      .map(({ nodeId, meta }) => ({ name: nameOf(nodeId), api: meta.api }))
      .toSorted((a, b) => a.name.localeCompare(b.name));
  const runningPeers = members.filter(({ state }) => isUpFor("presence", state));
  // Of the members that are not running, list only those that the cluster still expects to return.
  const expectedBack = new Set(setup?.down);
  return {
    name: cluster.name,
    up: asSortedAgents([self, ...runningPeers]),
    down: asSortedAgents(members.filter(({ nodeId }) => expectedBack.has(nodeId))),
    unheard: new Map(unheard.map(({ nodeId }) => [nodeId, nameOf(nodeId)])),
    store: setup?.checkpoints ?? undefined,
    routers: setup?.global ?? [],
    respondingApi: api,
    self,
    isStandalone: setup?.standalone === true,
  };
}

export async function nodeAt(api: string, cluster: string): Promise<string | undefined> {
  try {
    await confirmCluster(api, cluster);
    return (await new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.listMembers)).self.nodeId;
  } catch {
    return undefined; // If the command needs this agent, it will hit the same error and report it.
  }
}

/**
 * Lets a discovered URL receive the credential of the cluster for which it was listed. Throws if the server names
 * another cluster, so its response can decline that credential, but can never choose a different one.
 */
async function confirmCluster(api: string, expected: string, options: { signal?: AbortSignal } = {}): Promise<void> {
  upgradeToHttps(api, expected);
  const { cluster } = await new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.getLiveness, options);
  if (cluster !== expected) throw new AppError("agent-unreachable", `${api} now belongs to ${cluster}`);
  rememberClusterOfUrl(api, expected);
}
