/**
 * A user names one agent, say in `iad`, and the CLI has to find the whole fleet. That agent has already described `iad`
 * and listed the routers. This file asks the routers for the other regions' agent URLs, and each region for its
 * members. Where nobody responds, it uses the `remembered` fleet from the previous discovery.
 */
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { type Fleet, type FleetAgent, GLOBAL_CLUSTER, isUnreachable, rememberClusterOfUrl } from "@patina/operator";
import { type Cluster, findCluster, rememberedAgentsIn } from "./discover-cluster.ts";
import { locateMissingMembers } from "./discover-unheard.ts";

/** `queriedClusters` are not asked again. The list may be empty if the agent that the user named is down. */
export async function discoverRemaining(
  queriedClusters: readonly Cluster[],
  remembered: Fleet | undefined,
  timeoutMs: number,
): Promise<Fleet> {
  const discoverCluster = async (name: string, apis: readonly string[]): Promise<Cluster> => {
    const cluster = queriedClusters.find((it) => it.name === name) ?? (await findCluster(name, apis, remembered));
    // The responding agent may know some members only by node id, so look for them at the other known addresses.
    return locateMissingMembers(cluster, apis, rememberedAgentsIn(remembered, name));
  };
  const [entryCluster] = queriedClusters;
  const global = await discoverCluster(GLOBAL_CLUSTER, entryCluster?.routers ?? []);

  const published = await publishedApis(global, timeoutMs).catch((thrown: unknown) => {
    if (remembered === undefined || !isUnreachable(thrown)) throw thrown;
  });
  // Without an answer from the routers, fall back to the remembered regions.
  const apisByRegion = published ?? new Map(Object.keys(remembered?.regions ?? {}).map((name) => [name, []]));
  // A region that was queried directly is included even if it has published nothing.
  for (const { name } of queriedClusters)
    if (name !== GLOBAL_CLUSTER && !apisByRegion.has(name)) apisByRegion.set(name, []);
  learnPublished(apisByRegion);

  const regions = await Promise.all([...apisByRegion].map(async ([name, apis]) => discoverCluster(name, apis)));
  return {
    ...listAgents(global, regions),
    ...listStores([global, ...regions], entryCluster),
    successors: fallbackStoresOf([global, ...regions]),
  };
}

/** Returns the agent URLs that each region has published, or undefined if the global tier is down. */
async function publishedApis(
  { respondingApi: routerApi }: Cluster,
  timeoutMs: number,
): Promise<Map<string, readonly string[]> | undefined> {
  if (routerApi === undefined) return undefined;
  const client = new PatinaClient(routerApi, { timeoutMs });
  const { regions } = await client.call(API.listRegions);
  return new Map(regions.map(({ region, apis }) => [region, apis]));
}

/**
 * Records which region each published address belongs to. Otherwise a host that has changed region would still be
 * remembered under its old one, and requests to it would select the wrong credential. An address that two regions
 * publish is left unchanged until the old region's next heartbeat.
 */
function learnPublished(regions: ReadonlyMap<string, readonly string[]>): void {
  const published = [...regions.values()].flat();
  const isPublishedOnce = (api: string): boolean => published.indexOf(api) === published.lastIndexOf(api);
  for (const [region, apis] of regions) {
    for (const api of apis.filter(isPublishedOnce)) rememberClusterOfUrl(api, region);
  }
}

/**
 * A host that rejoined as a new node, or in another region, has the same address as its dead predecessor. Only the
 * running agent is listed, and a region that is left without agents is dropped.
 */
function listAgents(global: Cluster, regions: readonly Cluster[]): Pick<Fleet, "regions" | "global"> {
  const runningApis = new Set([global, ...regions].flatMap(({ up }) => up.map(({ api }) => api)));
  const agentsIn = ({ up, down }: Cluster): FleetAgent[] => [...up, ...down.filter(({ api }) => !runningApis.has(api))];
  const agentsByRegion = regions.map((region) => [region.name, agentsIn(region)] as const);
  return {
    regions: Object.fromEntries(agentsByRegion.filter(([, agents]) => agents.length > 0)),
    global: agentsIn(global),
  };
}

/** Lists each cluster's checkpoint store. The fleet's default is the entry cluster's store, or else the first found. */
function listStores(
  clusters: readonly Cluster[],
  entryCluster: Cluster | undefined,
): Pick<Fleet, "checkpoints" | "checkpoints_by_cluster"> {
  const defaultStore = entryCluster?.store ?? clusters.find(({ store }) => store !== undefined)?.store;
  if (defaultStore === undefined) return {};
  const stores = clusters.flatMap(({ name, store }) => (store === undefined ? [] : [[name, store] as const]));
  return { checkpoints: defaultStore, checkpoints_by_cluster: Object.fromEntries(stores) };
}

/**
 * For each cluster that is down, lists the stores that running clusters use, since the fleet may have moved to one of
 * them.
 */
function fallbackStoresOf(clusters: readonly Cluster[]): NonNullable<Fleet["successors"]> {
  const running = clusters.filter(({ respondingApi }) => respondingApi !== undefined);
  const down = clusters.filter(({ respondingApi }) => respondingApi === undefined);
  const storesInUse = new Set(running.flatMap(({ store }) => store ?? []));
  const locations = [...storesInUse].map((store) => ({ store, keyFile: undefined }));
  return Object.fromEntries(down.map(({ name }) => [name, locations]));
}
