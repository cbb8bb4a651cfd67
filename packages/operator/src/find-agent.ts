/**
 * Finds a reachable agent in a cluster, so that commands work as long as any of its agents is up. Agents are probed in
 * order with a short timeout. This file also classifies request errors, so that commands can tell an outage from denied
 * access.
 */
import { AppError, asAppError, messageOf } from "@patina/base";
import { isUntrusted, PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import {
  agentsOf,
  entryAgentOf,
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  noRouters,
  outOfReach,
  routersOf,
} from "./fleet-file.ts";

const PROBE_TIMEOUT_MS = 2000;
/** The maximum number of agents that the returned client tries for one request. */
const AGENTS_MAX = 3;

/** The agent at the other end of the tunnel or local socket, or undefined if the fleet is reached directly. */
let entryAgent: ReturnType<typeof entryAgentOf>;

/**
 * Remembers whether the fleet is reached through a tunnel or a local socket. Errors can then say that other agents are
 * out of reach, instead of claiming that they are down.
 */
export function rememberEntryAgent(fleet: Fleet): void {
  entryAgent = entryAgentOf(fleet);
}

/**
 * Returns a client for the first agent that responds, which fails over to the following agents. If none responds,
 * throws an error that lists each agent's failure, and names the cluster as `what`. Two cases have their own errors: a
 * fleet without routers, and a cluster to which the tunnel or local socket does not lead.
 */
export async function findAgent(agents: readonly FleetAgent[], what: string): Promise<PatinaClient> {
  if (agents.length === 0 && what === GLOBAL_CLUSTER) throw noRouters();
  const failures: string[] = [];
  let hint = "Are they running, and is the port open? In a clone, `npm start` starts a local fleet.";
  for (const [at, { name, api }] of agents.entries()) {
    try {
      await new PatinaClient(api).call(API.getLiveness, { timeoutMs: PROBE_TIMEOUT_MS });
      return new PatinaClient(agents.slice(at, at + AGENTS_MAX).map((agent) => agent.api));
    } catch (thrown) {
      if (isUntrusted(thrown)) hint = asAppError(thrown).hint ?? hint;
      failures.push(`${name}: ${messageOf(thrown)}`);
    }
  }
  // `through` marks an agent that the tunnel or socket leads to. A cluster without one may be up, but out of reach.
  if (entryAgent !== undefined && !agents.some(({ through }) => through !== undefined))
    throw outOfReach(entryAgent, what);
  throw new AppError("region-unreachable", `no agent of ${what} answers\n  ${failures.join("\n  ")}`, { hint });
}

/** True if no agent answered, so that a command can go on with the other clusters. */
export function isUnreachable(thrown: unknown): boolean {
  return thrown instanceof AppError && (thrown.code === "region-unreachable" || thrown.code === "agent-unreachable");
}

/** True if an agent rejected the request because of a missing or insufficient credential. */
export function isDenied({ code }: AppError): boolean {
  return code === "credential-missing" || code === "credential-refused" || code === "right-missing";
}

export async function findRegionAgent(fleet: Fleet, region: string): Promise<PatinaClient> {
  return findAgent(agentsOf(fleet, region), `region ${region}`);
}

/** How well a worker can answer for its region. Higher is better. */
const FITNESS = { cutOffOrUnknown: 0, impaired: 1, fit: 2 } as const;

/**
 * Sorts workers by how well they can answer for their region, and keeps the order of equals. It asks `atOnce` workers at
 * a time until one is fully fit, and leaves out those that it has not asked. A connected worker reaches most of its
 * region. Never throws.
 */
export async function rankByFitness(
  workers: readonly FleetAgent[],
  { atOnce = workers.length } = {},
): Promise<{ agent: FleetAgent; isConnected: boolean }[]> {
  const rate = async (agent: FleetAgent) => ({ agent, fitness: await fitnessOf(agent) });
  const rated: { agent: FleetAgent; fitness: number }[] = [];
  for (let first = 0; first < workers.length; first += atOnce) {
    rated.push(...(await Promise.all(workers.slice(first, first + atOnce).map(rate))));
    if (rated.some(({ fitness }) => fitness === FITNESS.fit)) break;
  }
  return rated
    .sort((a, b) => b.fitness - a.fitness)
    .map(({ agent, fitness }) => ({ agent, isConnected: fitness !== FITNESS.cutOffOrUnknown }));
}

/** Readiness does not tell, because a worker stays ready with a full disk or a closed gossip port. */
async function fitnessOf({ api }: FleetAgent): Promise<number> {
  const state = await new PatinaClient(api).call(API.getRegion, { timeoutMs: PROBE_TIMEOUT_MS }).catch(() => undefined);
  if (state?.cut_off !== false) return FITNESS.cutOffOrUnknown;
  return state.impaired === true ? FITNESS.impaired : FITNESS.fit;
}

/** Whether an agent's lists reflect a drain. `path` is the route of the drained worker or region. */
export async function hasAppliedDrain(agent: PatinaClient, path: string): Promise<boolean> {
  // An agent that does not know the worker yet responds with 404.
  const state = await agent.request<{ drained?: boolean; borrowed_drain?: true }>(path, { accept: [404] });
  return state.drained === true || state.borrowed_drain === true;
}

export async function findRouter(fleet: Fleet): Promise<PatinaClient> {
  return findAgent(routersOf(fleet), "the global tier");
}
