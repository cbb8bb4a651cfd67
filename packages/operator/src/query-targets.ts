/**
 * Chooses the agents to which a command sends fleet-wide queries, such as listing all apps. These are normally the
 * routers. A standalone fleet has one region and no routers, so its workers know the whole fleet. Any other worker
 * knows only its own region, and its response must not be presented as complete.
 *
 * The choice is never saved in a context. After the fleet has grown, it would make a new region's apps look absent.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { API } from "@patina/contract";
import { findAgent, isDenied, rankByFitness } from "./find-agent.ts";
import { entryAgentOf, type Fleet, type FleetAgent, GLOBAL_CLUSTER, outOfReach } from "./fleet-file.ts";

/** How many workers are asked at once for their setup, which says whether the fleet is standalone or has routers. */
const ASKED_AT_ONCE = 5;
const ASKED_MAX = 15;
const TIMEOUT_MS = 2000;

/** The agents to query, and how much of the fleet they know. */
export interface QueryTargets {
  /** The agents in order of preference. */
  readonly agents: readonly FleetAgent[];
  /** How error messages refer to these agents, such as "the global tier". */
  readonly what: string;
  /**
   * - `routers`: the agents are routers, which know the whole fleet.
   * - `standalone`: the agents are the workers of a standalone fleet, and so also know the whole fleet.
   * - `workers` with `partialViewError`: the workers cannot speak for the whole fleet.
   * - `workers` without that error: no worker has reported its setup, so the fleet may or may not be standalone.
   *
   * Any worker can resolve a single app, because it queries its own routers, and flags an incomplete result.
   */
  readonly kind: "routers" | "standalone" | "workers";
  /** The error to throw if a query needs the whole fleet. */
  readonly partialViewError?: AppError;
}

/** Returns the best available agents, which may know only one region. */
export async function bestQueryTargets(fleet: Fleet): Promise<QueryTargets> {
  // If the command connects through a tunnel or a local socket, the entry agent is the agent at the other end. It may
  // be the only agent within reach.
  const entryAgent = entryAgentOf(fleet);
  if (fleet.global.length > 0) return targetsWithRouters(fleet, entryAgent);
  const workers = entryAgent === undefined ? Object.values(fleet.regions).flat() : [entryAgent];
  return targetsWithoutRouters(fleet, workers, await setupsOf(workers));
}

/** Chooses the routers, unless the command reaches the fleet through a worker. */
function targetsWithRouters(fleet: Fleet, entryAgent: ReturnType<typeof entryAgentOf>): QueryTargets {
  if (entryAgent === undefined || entryAgent.cluster === GLOBAL_CLUSTER) return routersIn(fleet);
  const partialViewError = outOfReach(entryAgent, "the global tier");
  return { kind: "workers", agents: [entryAgent], what: "the fleet", partialViewError };
}

/**
 * Chooses workers, because `fleet` lists no routers. `fleet` may come from a file or a cache that was written before
 * routers were added. The fleet therefore counts as standalone only if the workers' current `setups` say so.
 */
function targetsWithoutRouters(
  fleet: Fleet,
  workers: readonly FleetAgent[],
  setups: readonly WorkerSetup[],
): QueryTargets {
  // Put the workers that have responded first, beginning with the fittest of those that are ready.
  const respondingWorkers = setups.toSorted((a, b) => Number(b.isReady) - Number(a.isReady)).map(({ agent }) => agent);
  const chosen = { agents: [...new Set([...respondingWorkers, ...workers])], what: "the fleet" };
  if (setups.length === 0) return { kind: "workers", ...chosen };
  const regions = Object.values(fleet.regions).filter((agents) => agents.length > 0);
  if (regions.length === 1 && setups.every(({ isStandalone }) => isStandalone))
    return { kind: "standalone", ...chosen };
  return { kind: "workers", ...chosen, partialViewError: routersUnknown(setups.flatMap(({ routers }) => routers)) };
}

/**
 * Chooses the agents for a query that needs the whole fleet. There are three outcomes:
 * - Routers are known, or the fleet is standalone: the result's agents know the whole fleet.
 * - The caller is denied access to the setup: the result has the kind `workers`, and the check is left to the workers.
 * - Otherwise, this function throws. If the workers may know only part of the fleet, the code is `region-unreachable`.
 */
export async function wholeFleetTargets(fleet: Fleet): Promise<QueryTargets> {
  // Prefer the routers even if the command uses a tunnel to a worker, because they may be directly reachable.
  const targets = fleet.global.length > 0 ? routersIn(fleet) : await bestQueryTargets(fleet);
  if (targets.kind === "routers" || targets.kind === "standalone") return targets;
  if (targets.partialViewError !== undefined) throw targets.partialViewError;

  // No worker has reported its setup, and `setupsOf` has discarded the errors. Ask once more to learn the cause.
  const agent = await findAgent(targets.agents, targets.what);
  const setup = await agent.call(API.getFleet).catch(asAppError);
  if (setup instanceof AppError) {
    // A lookup-only token may not read the setup. Continuing is safe: on every route that accepts such a token, the
    // worker itself checks whether it knows the whole fleet.
    if (isDenied(setup)) return targets;
    throw setup;
  }
  if (setup.standalone !== true) throw routersUnknown(setup.global);
  return { ...targets, kind: "standalone" };
}

/** Returns a client for one of the `wholeFleetTargets`. Throws `region-unreachable` if there is none. */
export async function findFleetAgent(fleet: Fleet): Promise<PatinaClient> {
  const { agents, what } = await wholeFleetTargets(fleet);
  return findAgent(agents, what);
}

function routersIn({ global }: Fleet): QueryTargets {
  return { kind: "routers", agents: global, what: "the global tier" };
}

interface WorkerSetup {
  readonly agent: FleetAgent;
  readonly isStandalone: boolean;
  readonly isReady: boolean;
  readonly routers: readonly string[];
}

/** Returns the setups of the first group of workers in which any responds, fittest first, or else an empty list. */
async function setupsOf(workers: readonly FleetAgent[]): Promise<WorkerSetup[]> {
  const ask = async (agent: FleetAgent): Promise<WorkerSetup> => {
    const client = new PatinaClient(agent.api, { timeoutMs: TIMEOUT_MS });
    const [{ standalone, global }, { ready }] = await Promise.all([
      client.call(API.getFleet),
      client.call(API.getReadiness),
    ]);
    return { agent, isStandalone: standalone === true, isReady: ready, routers: global };
  };
  for (let first = 0; first < Math.min(workers.length, ASKED_MAX); first += ASKED_AT_ONCE) {
    const group = workers.slice(first, first + ASKED_AT_ONCE);
    const [outcomes, ranked] = await Promise.all([Promise.allSettled(group.map(ask)), rankByFitness(group)]);
    const setups = outcomes.flatMap((it) => (it.status === "fulfilled" ? it.value : []));
    if (setups.length > 0) return ranked.flatMap(({ agent }) => setups.filter((it) => it.agent === agent));
  }
  return [];
}

function routersUnknown([router]: readonly string[]): AppError {
  if (router !== undefined) {
    return new AppError("region-unreachable", "the workers use routers that this command was not given", {
      hint: `Add the routers to the fleet file, or name the fleet with --addr ${router}.`,
    });
  }
  return new AppError("region-unreachable", "no router is known, and the fleet is not standalone", {
    hint: "If the fleet has routers, name one with --addr, and check global.apis on the workers. If this region is the whole fleet, set global.standalone = true on all of its workers.",
  });
}
