/**
 * Discovers all agents of a fleet from one "entry agent", which a command reaches by URL or through a local socket.
 * Suppose that the entry agent is a worker in `iad`:
 *
 * 1. The entry agent lists the members of `iad` and the addresses of the routers.
 * 2. `discoverRemaining` asks the routers for the other regions, and each region for its members.
 * 3. The fleet is remembered under the entry agent's URL. The next discovery falls back on the remembered fleet for
 *    clusters that do not respond.
 *
 * Agents and regions that are down are included, because `status` reports them and `region restore` works on them.
 */
import { isDeepStrictEqual } from "node:util";
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, must } from "@patina/base";
import { API } from "@patina/contract";
import {
  clusterOfUrl,
  entryAgentOf,
  type Fleet,
  GLOBAL_CLUSTER,
  isUnreachable,
  useCaller,
  useOnlySockets,
} from "@patina/operator";
import { note } from "../output.ts";
import { ASKED_MAX, type Cluster, clusterAt, findCluster, rememberedAgentsIn, TIMEOUT_MS } from "./discover-cluster.ts";
import { clusterAtGivenUrl, routeEntryAgentVia } from "./discover-entry.ts";
import { discoverRemaining } from "./discover-remaining.ts";
import { rememberedFileOf, rememberedFleet, rememberFleet } from "./remembered-fleets.ts";
import { bindTokenForDiscovery, type EntryCluster } from "./token-cluster.ts";

/** The timeout if no fleet is remembered. There is then no other agent to try, so a busy agent gets more time. */
const ONLY_AGENT_TIMEOUT_MS = 10_000;

/**
 * Discovers the fleet from the agent at `url`. If the user may not list members, the result has only that agent. Throws
 * if the agent rejects the request for another reason, or is unreachable while no fleet is remembered for its URL.
 * `selected` is the cluster in `--region` or `--global`.
 */
export async function discoverFleet(url: string, selected?: string): Promise<Fleet> {
  const api = url.replace(/\/$/, "");
  const remembered = rememberedFleet(api);
  // Load the user's credentials before the first request.
  useCaller(remembered ?? { regions: {}, global: [] }, process.env, api);
  const timeoutMs = remembered === undefined ? ONLY_AGENT_TIMEOUT_MS : TIMEOUT_MS;
  let entryCluster: Cluster | undefined;
  try {
    entryCluster = await clusterAtGivenUrl(api, selected, timeoutMs);
  } catch (thrown) {
    if (asAppError(thrown).code === "right-missing") return onlyAgentAt(api);
    const canAskOtherAgents = remembered !== undefined && isUnreachable(thrown);
    if (!canAskOtherAgents) throw errorNamingUrl(thrown, api);
    await bindTokenForDiscovery(rememberedEntryCluster(api, remembered), selected, timeoutMs);
    entryCluster = await askPeersIfNoRouters(remembered);
  }
  if (entryCluster?.isStandalone === true && hadRouters(remembered))
    note(
      `${entryCluster.name} says that it is standalone, but it had routers earlier. If you have set the fleet up anew, delete ${rememberedFileOf(api)}.`,
    );
  const entryName = clusterOfUrl(api) ?? remembered?.entry_cluster;
  const knownClusters = entryCluster === undefined ? [] : [entryCluster];
  const fleet = await discoverRemaining(knownClusters, remembered, timeoutMs);
  rememberIfChanged(api, entryName === undefined ? fleet : { ...fleet, entry_cluster: entryName }, remembered);
  return fleet;
}

/**
 * Returns a fleet that consists only of the entry agent. This is the fallback if the user's token may not list members,
 * for example because the token is limited to lookups or to certain apps.
 */
async function onlyAgentAt(api: string): Promise<Fleet> {
  const { cluster } = await new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.getLiveness);
  const agents = [{ name: new URL(api).host, api }];
  return cluster === GLOBAL_CLUSTER ? { regions: {}, global: agents } : { regions: { [cluster]: agents }, global: [] };
}

function rememberedEntryCluster(api: string, remembered: Fleet): EntryCluster | undefined {
  // Stored by 0.5.0: a remembered fleet without `entry_cluster`.
  const name = remembered.entry_cluster ?? clusterOfUrl(api) ?? entryAgentOf(remembered)?.cluster;
  if (name === undefined) return undefined;
  return {
    name,
    apis: rememberedAgentsIn(remembered, name)
      .slice(0, ASKED_MAX)
      .map((it) => it.api),
  };
}

function errorNamingUrl(thrown: unknown, api: string): AppError {
  const { code, message, hint } = asAppError(thrown);
  const messageWithUrl = message.includes(api) ? message : `${api}: ${message}`;
  return new AppError(code, messageWithUrl, hint === undefined ? {} : { hint });
}

/**
 * Returns the region of an unreachable entry agent, as its remembered peers describe the region. In a fleet that had no
 * routers, only those peers can report whether routers have been added since.
 *
 * Returns undefined if routers are remembered, because `discoverRemaining` then asks the routers.
 */
async function askPeersIfNoRouters(remembered: Fleet): Promise<Cluster | undefined> {
  const [region] = Object.keys(remembered.regions);
  if (region === undefined || hadRouters(remembered)) return undefined;
  return findCluster(region, [], remembered);
}

function hadRouters(remembered: Fleet | undefined): boolean {
  return remembered !== undefined && remembered.global.length > 0;
}

function rememberIfChanged(api: string, fleet: Fleet, remembered: Fleet | undefined): void {
  // Do not save `successors`, which is temporary: it lists other checkpoint stores to try for clusters that are down.
  const { successors: _, ...toRemember } = fleet;
  if (!isDeepStrictEqual(toRemember, remembered)) rememberFleet(api, toRemember);
}

/** Discovers the fleet through the sockets of this host's agents. Throws the first agent's error if none responds. */
export async function discoverThroughSockets(sockets: readonly string[]): Promise<Fleet> {
  useOnlySockets();
  const outcomes = await Promise.allSettled(
    sockets.map(async (socket) => {
      const cluster = await clusterAt(socket, ONLY_AGENT_TIMEOUT_MS);
      return routeEntryAgentVia(cluster, socket); // Later requests to this agent use the socket too.
    }),
  );
  const localClusters = outcomes.flatMap((it) => (it.status === "fulfilled" ? it.value : []));
  const failures = outcomes.flatMap((it) => (it.status === "rejected" ? asAppError(it.reason) : []));
  if (localClusters.length === 0) throw must(failures[0], "a socket");
  for (const { message } of failures) note(`An agent of this host was left out: ${message}`);
  // Leave out the checkpoint store, because its key and credentials belong to the agents rather than to this user.
  const { regions, global } = await discoverRemaining(localClusters, undefined, ONLY_AGENT_TIMEOUT_MS);
  return { regions, global };
}
