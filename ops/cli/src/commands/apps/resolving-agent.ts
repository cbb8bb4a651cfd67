/**
 * Chooses the agent that `patina apps resolve` and `patina apps explain` query. This is normally a router. If all
 * routers are unreachable, the commands fall back to the worker that knows most about the app, and warn that the result
 * may be incomplete.
 */
import type { PatinaClient } from "@patina/api/client";
import { type AppError, appNameProblem, asAppError } from "@patina/base";
import { API } from "@patina/contract";
import {
  type QueryTargets,
  bestQueryTargets,
  findAgent,
  findRegionAgent,
  type Fleet,
  isUnreachable,
  mapLimited,
} from "@patina/operator";
import { pc } from "../../colours.ts";
import { note } from "../../output.ts";

const TIMEOUT_MS = 5000;
/** The worker with the highest rank is chosen. Each endpoint adds one if the app runs in the worker's own region. */
const RANK = { knowsNothing: 0, knowsApp: 1, requestedByUser: Infinity };

/** The chosen `agent`, the `agents` that could replace it, and their `kind`, such as "routers" or "workers". */
export interface ResolvingAgent extends Omit<QueryTargets, "what"> {
  readonly agent: PatinaClient;
  /**
   * Set only if no router is reachable. It maps each region to one of its workers, or to the error from trying to reach
   * one.
   */
  readonly fallbackByRegion?: ReadonlyMap<string, PatinaClient | AppError>;
}

/** If no worker is reachable either, throws the error from contacting the routers. */
export async function resolvingAgent(fleet: Fleet, app: string, near: string | undefined): Promise<ResolvingAgent> {
  const targets = await bestQueryTargets(fleet);
  try {
    return { ...targets, agent: await findAgent(targets.agents, targets.what) };
  } catch (thrown) {
    if (targets.kind !== "routers" || !isUnreachable(thrown)) throw thrown;
    const fallbackWorker = await bestWorker(fleet, app, near);
    if (fallbackWorker === undefined) throw thrown;
    return fallbackWorker;
  }
}

/**
 * Picks a worker to stand in for the routers. During their outage, a worker knows only its own region and the apps that
 * it already subscribes to. With `--near REGION`, that region's worker is chosen, to show what its clients get.
 * Otherwise the worker that knows most about the app is chosen.
 */
async function bestWorker(fleet: Fleet, app: string, near: string | undefined): Promise<ResolvingAgent | undefined> {
  const workers = new Map<string, PatinaClient | AppError>();
  const ranked = await mapLimited(Object.keys(fleet.regions), async (region) => {
    try {
      const agent = await findRegionAgent(fleet, region);
      const score = await knowledgeScore(agent, app, region);
      workers.set(region, agent);
      return [{ region, agent, rank: region === near ? RANK.requestedByUser : score }];
    } catch (thrown) {
      workers.set(region, asAppError(thrown));
      return [];
    }
  });
  const [best] = ranked.flat().sort((a, b) => b.rank - a.rank);
  if (best === undefined) return undefined;
  const agents = fleet.regions[best.region] ?? [];
  const name = agents.find(({ api }) => api === best.agent.url)?.name ?? best.agent.url;
  note(
    `${pc.yellow("warning")} No router answers, so this is what the worker ${name} in ${best.region} returns to its callers. ` +
      "Endpoints in other regions may be missing or out of date.",
  );
  return { kind: "workers", agent: best.agent, agents, fallbackByRegion: workers };
}

/**
 * Scores how much a worker knows about the app. A worker with endpoints in its own region knows their current state, so
 * it ranks above a worker with only cached ones.
 */
async function knowledgeScore(worker: PatinaClient, app: string, region: string): Promise<number> {
  if (appNameProblem(app) !== undefined) return RANK.knowsNothing;
  const { result, endpoints = [] } = await worker.call(API.getEndpoints, { path: { app }, timeoutMs: TIMEOUT_MS });
  if (endpoints.some((it) => it.region === region)) return RANK.knowsApp + endpoints.length;
  return result === "found" ? RANK.knowsApp : RANK.knowsNothing;
}
