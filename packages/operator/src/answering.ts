/**
 * Chooses the agents to which a command sends fleet-wide queries, such as listing all apps. These are normally the
 * routers. A standalone fleet has one region and no routers, so its workers know the whole fleet. Any other worker
 * knows only its own region, and its response must not be presented as complete.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { API } from "@patina/contract";
import { findAgent, isDenied } from "./find-agent.js";
import { entranceOf, type Fleet, type FleetAgent, GLOBAL_CLUSTER, outOfReach } from "./fleet-file.js";

/** Workers are asked in groups of this size whether their region is standalone, until one answers. */
const ASKED_AT_ONCE = 5;
const ASKED_MAX = 15;
const TIMEOUT_MS = 2000;

/** The agents to query, and how much of the fleet they know. */
export interface Answering {
  /** The agents in order of preference. */
  readonly agents: readonly FleetAgent[];
  /** How error messages refer to these agents, such as "the global tier". */
  readonly what: string;
  /**
   * `routers` and the workers of a `standalone` fleet know the whole fleet. Other `workers` know only their region.
   * They can still resolve an app, because they query their own routers, and flag an incomplete result.
   */
  readonly kind: "routers" | "standalone" | "workers";
  /** For `workers`, the reason why they may not know the whole fleet. Undefined if none of them reported its setup. */
  readonly doubt?: AppError;
}

/**
 * Returns the best available agents, which may know only one region. A fleet without known routers counts as standalone
 * only if its workers confirm that now, because a file or a cached result may predate its routers.
 */
export async function answeringFor(fleet: Fleet): Promise<Answering> {
  const entrance = entranceOf(fleet);
  if (fleet.global.length > 0) {
    if (entrance === undefined || entrance.cluster === GLOBAL_CLUSTER) return routersIn(fleet);
    return { kind: "workers", agents: [entrance], what: "the fleet", doubt: outOfReach(entrance, "the global tier") };
  }
  const workers = entrance === undefined ? Object.values(fleet.regions).flat() : [entrance];
  const statements = await statementsOf(workers);
  const best = statements.toSorted((a, b) => Number(b.isReady) - Number(a.isReady)).map(({ agent }) => agent);
  const chosen = { agents: [...new Set([...best, ...workers])], what: "the fleet" };
  if (statements.length === 0) return { kind: "workers", ...chosen };
  const regions = Object.values(fleet.regions).filter((agents) => agents.length > 0);
  if (regions.length === 1 && statements.every(({ isStandalone }) => isStandalone))
    return { kind: "standalone", ...chosen };
  return { kind: "workers", ...chosen, doubt: routersUnknown(statements.flatMap(({ routers }) => routers)) };
}

/**
 * Returns agents that know the whole fleet, for queries that a worker would answer from its own region alone. Throws
 * `region-unreachable` if the available workers may know only part of it.
 */
export async function knowingAll(fleet: Fleet): Promise<Answering> {
  // A caller that needs a tunnel to a worker may still reach the routers directly.
  const answering = fleet.global.length > 0 ? routersIn(fleet) : await answeringFor(fleet);
  if (answering.doubt !== undefined) throw answering.doubt;
  if (answering.kind !== "workers") return answering;
  // No worker reported its setup, so retry to get an error with the cause. A denied request is tolerated: a `discover`
  // token cannot read the setup, and workers do this check themselves on the routes that such a token can use.
  const agent = await findAgent(answering.agents, answering.what);
  const setup = await agent.call(API.getFleet).catch(asAppError);
  if (setup instanceof AppError) {
    if (isDenied(setup)) return answering;
    throw setup;
  }
  if (setup.standalone !== true) throw routersUnknown(setup.global);
  return { ...answering, kind: "standalone" };
}

/** Returns a client for an agent that knows the whole fleet. Throws `region-unreachable` if there is none. */
export async function findFleetAgent(fleet: Fleet): Promise<PatinaClient> {
  const { agents, what } = await knowingAll(fleet);
  return findAgent(agents, what);
}

function routersIn({ global }: Fleet): Answering {
  return { kind: "routers", agents: global, what: "the global tier" };
}

interface Statement {
  readonly agent: FleetAgent;
  readonly isStandalone: boolean;
  readonly isReady: boolean;
  readonly routers: readonly string[];
}

async function statementsOf(workers: readonly FleetAgent[]): Promise<Statement[]> {
  const ask = async (agent: FleetAgent): Promise<Statement> => {
    const client = new PatinaClient(agent.api, { timeoutMs: TIMEOUT_MS });
    const [{ standalone, global }, { ready }] = await Promise.all([
      client.call(API.getFleet),
      client.call(API.getReadiness),
    ]);
    return { agent, isStandalone: standalone === true, isReady: ready, routers: global };
  };
  for (let first = 0; first < Math.min(workers.length, ASKED_MAX); first += ASKED_AT_ONCE) {
    const outcomes = await Promise.allSettled(workers.slice(first, first + ASKED_AT_ONCE).map(ask));
    const statements = outcomes.flatMap((it) => (it.status === "fulfilled" ? it.value : []));
    if (statements.length > 0) return statements;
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
