/**
 * Discovers all agents of a fleet from the URL of any one of them, for `--addr` and contexts. That agent lists its own
 * cluster and the routers, and the routers list every region. Agents and regions that are down are included too,
 * because `status` has to report them and `region restore` works on them. Each result is saved, and the next discovery
 * uses this remembered fleet for clusters that do not respond.
 */
import { isDeepStrictEqual } from "node:util";
import { expectName, PatinaClient, reachThrough } from "@patina/api/client";
import { AppError, asAppError, isUpFor, messageOf, must, printable } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import {
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  isUnreachable,
  learnApi,
  mapLimited,
  useCaller,
  useOnlySockets,
} from "@patina/operator";
import { note } from "../output.js";
import { rememberedFileOf, rememberedFleet, rememberFleet } from "./remembered-fleets.js";
import { namesBehind } from "./tunnel-names.js";

const TIMEOUT_MS = 3000;
/** Without a remembered fleet there is no other agent to try, so a busy agent is given more time. */
const ONLY_AGENT_TIMEOUT_MS = 10_000;
/**
 * The maximum number of agents that are asked for a cluster's members. If none of them responds, the cluster counts as
 * down.
 */
const ASKED_MAX = 5;

type Member = MembersDocument["self"];

type MembersDocument = Answer<typeof API.listMembers>;

interface Cluster {
  readonly name: string;
  readonly up: readonly FleetAgent[];
  readonly down: readonly FleetAgent[];
  /** The members whose address the responding agent does not know, as a map from node id to name. */
  readonly unheard?: ReadonlyMap<string, string>;
  readonly store: string | undefined;
  readonly routers: readonly string[];
  /** The URL of the agent that responded, if any did. */
  readonly answered: string | undefined;
  /** The member that responded. */
  readonly self?: Member;
  readonly isStandalone?: boolean;
}

/** Throws if the agent rejects the request, or if it is unreachable and no fleet is remembered for its URL. */
export async function discoverFleet(url: string): Promise<Fleet> {
  const api = url.replace(/\/$/, "");
  const remembered = rememberedFleet(api);
  // Load the user's credentials before the first request.
  useCaller(remembered ?? { regions: {}, global: [] }, process.env);
  const timeoutMs = remembered === undefined ? ONLY_AGENT_TIMEOUT_MS : TIMEOUT_MS;
  const entryCluster = await clusterAtGivenUrl(api, timeoutMs).catch(async (thrown: unknown) => {
    if (asAppError(thrown).code === "right-missing") return onlyAgentAt(api);
    if (remembered !== undefined && isUnreachable(thrown)) return regionWithoutRouters(remembered);
    const { code, message, hint } = asAppError(thrown);
    throw new AppError(
      code,
      message.includes(api) ? message : `${api}: ${message}`,
      hint === undefined ? {} : { hint },
    );
  });
  // `onlyAgentAt` returns a whole fleet rather than a cluster.
  if (entryCluster !== undefined && "regions" in entryCluster) return entryCluster;
  if (entryCluster?.isStandalone === true && remembered !== undefined && remembered.global.length > 0)
    note(
      `${entryCluster.name} says that it is standalone, but it had routers earlier. If you have set the fleet up anew, delete ${rememberedFileOf(api)}.`,
    );
  const fleet = await discoverRemaining(entryCluster === undefined ? [] : [entryCluster], remembered, timeoutMs);
  // `successors` depends on which clusters are down right now, so it is not saved.
  const { successors: _, ...toRemember } = fleet;
  if (!isDeepStrictEqual(toRemember, remembered)) rememberFleet(api, toRemember);
  return fleet;
}

/** Discovers the fleet through the sockets of this host's agents. Throws the first agent's error if none responds. */
export async function discoverThroughSockets(sockets: readonly string[]): Promise<Fleet> {
  useOnlySockets();
  const outcomes = await Promise.allSettled(
    sockets.map(async (it) => reachedThrough(await clusterAt(it, ONLY_AGENT_TIMEOUT_MS), it)),
  );
  const localClusters = outcomes.flatMap((it) => (it.status === "fulfilled" ? it.value : []));
  const failures = outcomes.flatMap((it) => (it.status === "rejected" ? asAppError(it.reason) : []));
  if (localClusters.length === 0) throw must(failures[0], "a socket");
  for (const { message } of failures) note(`An agent of this host was left out: ${message}`);
  // The store is left out, since its key and its credentials belong to the agents.
  const { regions, global } = await discoverRemaining(localClusters, undefined, ONLY_AGENT_TIMEOUT_MS);
  return { regions, global };
}

/**
 * If the remembered fleet had no routers, queries the peers of the unreachable worker. Only they can report routers
 * that have been added since.
 */
async function regionWithoutRouters(remembered: Fleet): Promise<Cluster | undefined> {
  const [region] = Object.keys(remembered.regions);
  return region === undefined || remembered.global.length > 0 ? undefined : findCluster(region, [], remembered);
}

/** Starts from the clusters that have already been queried, and discovers the rest of the fleet. */
async function discoverRemaining(
  queriedClusters: readonly Cluster[],
  remembered: Fleet | undefined,
  timeoutMs: number,
): Promise<Fleet> {
  const [first] = queriedClusters;
  const find = async (name: string, apis: readonly string[]): Promise<Cluster> =>
    withUnheard(
      queriedClusters.find((it) => it.name === name) ?? (await findCluster(name, apis, remembered)),
      apis,
      knownIn(remembered, name),
    );
  const global = await find(GLOBAL_CLUSTER, first?.routers ?? []);
  const published = await regionsAt(global, timeoutMs).catch((thrown: unknown) => {
    if (remembered === undefined || !isUnreachable(thrown)) throw thrown;
  });
  // Without an answer from the routers, fall back to the remembered regions. A region that was queried directly is
  // included even if it has published nothing.
  const apisByRegion = published ?? new Map(Object.keys(remembered?.regions ?? {}).map((name) => [name, []]));
  for (const { name } of queriedClusters)
    if (name !== GLOBAL_CLUSTER && !apisByRegion.has(name)) apisByRegion.set(name, []);
  learnPublished(apisByRegion);
  const regions = await Promise.all([...apisByRegion].map(async ([name, apis]) => find(name, apis)));
  const stores = [global, ...regions].flatMap(({ name, store }) =>
    store === undefined ? [] : [[name, store] as const],
  );
  const checkpoints = first?.store ?? stores[0]?.[1];
  // A host that rejoined as a new node, or in another region, has the same address as its dead predecessor. Only the
  // running agent is listed.
  const runningApis = new Set([global, ...regions].flatMap(({ up }) => up.map((agent) => agent.api)));
  const agentsIn = ({ up, down }: Cluster): FleetAgent[] => [
    ...up,
    ...down.filter((agent) => !runningApis.has(agent.api)),
  ];
  return {
    regions: Object.fromEntries(
      regions.map((it) => [it.name, agentsIn(it)] as const).filter(([, agents]) => agents.length > 0),
    ),
    global: agentsIn(global),
    ...(checkpoints === undefined ? {} : { checkpoints, checkpoints_by_cluster: Object.fromEntries(stores) }),
    successors: successorsIn([global, ...regions]),
  };
}

/**
 * For each cluster that is down, lists the stores that running clusters use, since the fleet may have moved to one of
 * them.
 */
function successorsIn(clusters: readonly Cluster[]): NonNullable<Fleet["successors"]> {
  const inUse = new Set(clusters.flatMap(({ answered, store }) => (answered === undefined ? [] : (store ?? []))));
  const down = clusters.filter(({ answered }) => answered === undefined);
  return Object.fromEntries(down.map(({ name }) => [name, [...inUse].map((store) => ({ store, keyFile: undefined }))]));
}

/**
 * Queries the URL that the user gave. Behind a tunnel or a published port, the address that the agent advertises is
 * unreachable from here, or leads to another node. Later requests then keep using the given URL.
 */
async function clusterAtGivenUrl(api: string, timeoutMs: number): Promise<Cluster> {
  const cluster = await clusterBehindTunnel(api, timeoutMs);
  const { nodeId, meta } = must(cluster.self, "the agent that has answered");
  // The advertised address is preferred if it works, because the given URL may be a load balancer.
  return meta.api === api || (await nodeAt(meta.api)) === nodeId ? cluster : reachedThrough(cluster, api);
}

/** Routes all later requests for the responding agent through `api`. */
function reachedThrough(cluster: Cluster, api: string): Cluster {
  const { meta } = must(cluster.self, "the agent that has answered");
  reachThrough(meta.api, api);
  learnApi(meta.api, cluster.name);
  const entryAgents = cluster.up.filter((it) => it.api === meta.api).map((it) => ({ ...it, through: api }));
  return { ...cluster, up: [...entryAgents, ...cluster.up.filter((it) => it.api !== meta.api)] };
}

/**
 * Queries an agent. A tunnel's address is not in the agent's certificate, so after a name mismatch this retries with
 * the certificate's own names.
 */
async function clusterBehindTunnel(api: string, timeoutMs: number): Promise<Cluster> {
  const mayBeNameMismatch = (thrown: unknown): boolean =>
    asAppError(thrown).code === "credential-refused" || messageOf(thrown).includes("altnames");
  try {
    return await clusterAt(api, timeoutMs);
  } catch (firstError) {
    let lastError = firstError;
    for (const name of mayBeNameMismatch(firstError) ? await namesBehind(api) : []) {
      expectName(api, name);
      try {
        return await clusterAt(api, timeoutMs);
      } catch (thrown) {
        if (!mayBeNameMismatch(thrown)) throw thrown;
        lastError = thrown;
      }
    }
    throw lastError;
  }
}

/**
 * Records which region each published address belongs to. Otherwise a host that has changed region would still be
 * remembered under its old one, and requests to it would select the wrong credential. An address that two regions
 * publish is left unchanged until the old region's next heartbeat.
 */
function learnPublished(regions: ReadonlyMap<string, readonly string[]>): void {
  const published = [...regions.values()].flat();
  for (const [region, apis] of regions)
    for (const api of apis) if (published.indexOf(api) === published.lastIndexOf(api)) learnApi(api, region);
}

/**
 * Returns a fleet with only this agent, for a token that may not list members, such as one that is limited to lookups
 * or to certain apps.
 */
async function onlyAgentAt(api: string): Promise<Fleet> {
  const { cluster = "" } = await new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.getLiveness);
  const agents = [{ name: new URL(api).host, api }];
  return cluster === GLOBAL_CLUSTER ? { regions: {}, global: agents } : { regions: { [cluster]: agents }, global: [] };
}

function knownIn(remembered: Fleet | undefined, name: string): readonly FleetAgent[] {
  return (name === GLOBAL_CLUSTER ? remembered?.global : remembered?.regions[name]) ?? [];
}

/**
 * Finds the members whose address the responding agent does not know, by probing published and remembered addresses.
 * Agents lack each other's addresses if they restarted from a restore during a network partition.
 */
async function withUnheard(cluster: Cluster, apis: readonly string[], known: readonly FleetAgent[]): Promise<Cluster> {
  const missing = new Map(cluster.unheard);
  if (missing.size === 0) return cluster;
  const [up, down] = [[...cluster.up], [...cluster.down]];
  const unlisted = new Set([...apis, ...known.map(({ api }) => api)]);
  for (const { api } of [...up, ...down]) unlisted.delete(api);
  const nodes = new Map(await mapLimited([...unlisted], async (api) => [api, await nodeAt(api)] as const));
  for (const [node, name] of missing) {
    // A member is up if some address responds with its node id, and down if its remembered address does not respond.
    const running = [...unlisted].find((api) => nodes.get(api) === node);
    const silent = known.find((it) => it.name === name && unlisted.has(it.api) && nodes.get(it.api) === undefined);
    if (running !== undefined) up.push({ name, api: running });
    else if (silent !== undefined) down.push(silent);
    else continue;
    missing.delete(node);
  }
  if (missing.size > 0) {
    const names = printable([...missing.values()].join(", "));
    note(
      `left out, since no address is known: ${names} of ${cluster.name}. To include them, list the agents in a file and pass it with --fleet.`,
    );
  }
  return { ...cluster, up: up.toSorted((a, b) => a.name.localeCompare(b.name)), down };
}

async function nodeAt(api: string): Promise<string | undefined> {
  try {
    return (await membersAt(api, TIMEOUT_MS, {})).self.nodeId;
  } catch {
    return undefined; // If the command needs this agent, it will hit the same error and report it.
  }
}

async function membersAt(api: string, timeoutMs: number, options: { signal?: AbortSignal }): Promise<MembersDocument> {
  const client = new PatinaClient(api, { timeoutMs });
  const { cluster } = await client.call(API.getLiveness, options);
  if (cluster !== undefined) learnApi(api, cluster); // The cluster determines which credential is sent.
  return client.call(API.listMembers, options);
}

/**
 * Returns a cluster as the first responding agent sees it. If none responds, its last known agents are listed as down.
 */
async function findCluster(name: string, apis: readonly string[], remembered: Fleet | undefined): Promise<Cluster> {
  const known = knownIn(remembered, name);
  const remainingRequests = new AbortController();
  const requests = [...new Set([...apis, ...known.map(({ api }) => api)])].slice(0, ASKED_MAX).map(async (api) => {
    const found = await clusterAt(api, TIMEOUT_MS, remainingRequests.signal);
    if (found.name === name) return found;
    throw new AppError("agent-unreachable", `${api} now belongs to ${found.name}`);
  });
  try {
    return await Promise.any(requests);
  } catch {
    // If the command needs this cluster, it will hit the same errors and report them.
    const down = known.length > 0 ? known : apis.map((api) => ({ name: new URL(api).host, api }));
    return { name, up: [], down, store: remembered?.checkpoints_by_cluster?.[name], routers: [], answered: undefined };
  } finally {
    remainingRequests.abort();
  }
}

async function clusterAt(api: string, timeoutMs: number, signal?: AbortSignal): Promise<Cluster> {
  const client = new PatinaClient(api, { timeoutMs });
  const options = signal === undefined ? {} : { signal };
  const {
    cluster,
    self,
    members,
    unheard: unheardMembers = [],
    names: routerNames,
  } = await membersAt(api, timeoutMs, options);
  const setup = await client.callIfThere(API.getFleet, options);
  const { workers = [] } = (await client.callIfThere(API.listWorkers, options)) ?? {};
  const names = new Map(workers.map(({ node, worker }) => [node, worker]));
  const nameOf = (node: string): string => names.get(node) ?? routerNames?.[node] ?? node.slice(0, 8);
  const unheard = new Map(unheardMembers.map(({ nodeId }) => [nodeId, nameOf(nodeId)]));
  const agentsOf = (some: readonly Member[]): FleetAgent[] =>
    some
      .map(({ nodeId, meta }) => ({ name: nameOf(nodeId), api: meta.api }))
      .toSorted((a, b) => a.name.localeCompare(b.name));
  const up = [self, ...members.filter(({ state }) => isUpFor("presence", state))];
  // Of the members that are not running, list only those that the cluster still expects to return.
  const awaited = new Set(setup?.down);
  const down = members.filter(({ nodeId }) => awaited.has(nodeId));
  const store = setup?.checkpoints ?? undefined;
  const routers = setup?.global ?? [];
  return {
    name: cluster.name,
    up: agentsOf(up),
    down: agentsOf(down),
    unheard,
    store,
    routers,
    answered: api,
    self,
    isStandalone: setup?.standalone === true,
  };
}

/** Returns the agent URLs that each region has published, or undefined if the global tier is down. */
async function regionsAt(
  { answered }: Cluster,
  timeoutMs: number,
): Promise<Map<string, readonly string[]> | undefined> {
  if (answered === undefined) return undefined;
  const client = new PatinaClient(answered, { timeoutMs });
  const { regions } = await client.call(API.listRegions);
  return new Map(regions.map(({ region, apis }) => [region, apis]));
}
