/** Chooses the agent that resolves an app for a command: a router, or a worker if no router answers. */
import type { PatinaClient } from "@patina/api/client";
import { type AppError, appNameProblem, asAppError } from "@patina/base";
import { API } from "@patina/contract";
import {
  type Answering,
  answeringFor,
  findAgent,
  findRegionAgent,
  type Fleet,
  isUnreachable,
  mapLimited,
} from "@patina/operator";
import { pc } from "../colours.js";
import { note } from "../output.js";

const TIMEOUT_MS = 5000;

export interface Resolving extends Pick<Answering, "agents" | "kind" | "doubt"> {
  readonly agent: PatinaClient;
  /** Only while no router answers: a worker of each region, or the reason why none answers. */
  readonly workers?: ReadonlyMap<string, PatinaClient | AppError>;
}

/** Throws the routers' error if no worker answers either. */
export async function resolvingAgent(fleet: Fleet, app: string, near: string | undefined): Promise<Resolving> {
  const answering = await answeringFor(fleet);
  try {
    return { ...answering, agent: await findAgent(answering.agents, answering.what) };
  } catch (thrown) {
    const instead = answering.kind === "routers" && isUnreachable(thrown) && (await bestWorker(fleet, app, near));
    if (!instead) throw thrown;
    return instead;
  }
}

/**
 * Without routers, a worker knows its own region and the apps that it was already asked for. `--near REGION` asks what callers in that
 * region get. Otherwise the worker that knows the most about the app answers.
 */
async function bestWorker(fleet: Fleet, app: string, near: string | undefined): Promise<Resolving | undefined> {
  const workers = new Map<string, PatinaClient | AppError>();
  const ranked = await mapLimited(Object.keys(fleet.regions), async (region) => {
    try {
      const agent = await findRegionAgent(fleet, region);
      const known = await knowledgeOf(agent, app, region);
      workers.set(region, agent);
      return [{ region, agent, rank: region === near ? Infinity : known }];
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
  return { kind: "workers", agent: best.agent, agents, workers };
}

/** A worker with endpoints in its own region knows their current state, so those count before remembered ones. */
async function knowledgeOf(worker: PatinaClient, app: string, region: string): Promise<number> {
  if (appNameProblem(app) !== undefined) return 0;
  const { result, endpoints = [] } = await worker.call(API.getEndpoints, { path: { app }, timeoutMs: TIMEOUT_MS });
  return endpoints.some((it) => it.region === region) ? 1 + endpoints.length : Number(result === "found");
}
