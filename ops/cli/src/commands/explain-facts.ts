/**
 * Gathers the facts for `patina apps explain`: the app's endpoint list, each region's own report on the app, and the
 * app's recent history. A router normally collects the regions' reports. If no router is available, this file queries
 * workers directly, and returns their reports in the same format.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, appNameProblem, asAppError, messageOf } from "@patina/base";
import { type Answer, API, HISTORY_PAGE } from "@patina/contract";
import { type Endpoint, type History, mergeHistories } from "@patina/endpoints";
import { findRouter, type Fleet } from "@patina/operator";
import { note } from "../output.js";
import { askJournals, hasNoGaps } from "./ask-journals.js";
import { type ResolvingAgent, resolvingAgent } from "./resolving-agent.js";

type Explanation = Answer<typeof API.explain>;

export interface Explained extends Explanation {
  /** How the app's traffic is split between regions and machines. */
  readonly shares: Answer<typeof API.getShares> | undefined;
  /** The endpoints that a lookup of the app returns. */
  readonly endpoints: readonly Endpoint[];
  readonly history: History;
  readonly answered_by: "router" | "worker";
}

export interface ExplainQuestion {
  readonly near?: string | undefined;
  readonly tag?: string | undefined;
}

export const HISTORY_DAYS = 7;
const TIMEOUT_MS = 10_000;

export async function gatherFacts(fleet: Fleet, app: string, { near, tag }: ExplainQuestion): Promise<Explained> {
  const resolving = await preferRouter(fleet, await resolvingAgent(fleet, app, near));
  const { agent, kind, partialViewError } = resolving;
  const request = { path: { app }, timeoutMs: TIMEOUT_MS };
  // An invalid app name has no endpoint list. The regions' reports explain what is wrong with the name.
  const hasList = appNameProblem(app) === undefined;
  const [explanation, shares, list, history] = await Promise.all([
    kind === "routers" ? agent.call(API.explain, request) : explainFromWorkers(resolving, app),
    hasList ? agent.call(API.getShares, { ...request, query: { near, tag } }) : undefined,
    hasList ? agent.call(API.getEndpoints, { ...request, query: { near, tag } }) : undefined,
    historyOf(fleet, resolving, app),
  ]);
  if (partialViewError !== undefined)
    note(`Only the machines of this worker's region are explained, because ${partialViewError.message}.`);
  const answeredBy = kind === "routers" ? "router" : "worker";
  return { ...explanation, shares, endpoints: list?.endpoints ?? [], history, answered_by: answeredBy };
}

/**
 * Switches from a worker to a router if possible, because a router knows more. A user who needs a tunnel to reach a
 * worker may still reach a router directly.
 */
async function preferRouter(fleet: Fleet, resolving: ResolvingAgent): Promise<ResolvingAgent> {
  // `workers` is set if the routers have already been tried, and were unreachable.
  if (resolving.kind !== "workers" || resolving.workers !== undefined) return resolving;
  const router = await findRouter(fleet).catch(() => undefined);
  return router === undefined ? resolving : { kind: "routers", agent: router, agents: fleet.global };
}

/**
 * Builds an explanation in a router's format from the workers' reports. Workers have no index and receive no region
 * heartbeats, so those fields get placeholder values.
 */
async function explainFromWorkers({ agent, workers = new Map() }: ResolvingAgent, app: string): Promise<Explanation> {
  const ask = async (worker: PatinaClient) =>
    worker.call(API.explainInRegion, { path: { app }, timeoutMs: TIMEOUT_MS });
  const others = [...workers].filter(([, worker]) => worker !== agent);
  const [ownReport, { result, complete, missing, regions }, ...otherEntries] = await Promise.all([
    ask(agent),
    agent.call(API.getPlacement, { path: { app }, query: { everywhere: true } }),
    ...others.map(async ([region, worker]) =>
      regionEntryOf(region, worker instanceof AppError ? worker : await ask(worker).catch(asAppError)),
    ),
  ]);
  const { region, node, synced, peers } = ownReport;
  // In a router's format, `asks` lists the regions that a lookup of the app queries.
  const asks = [...new Set([region, ...regions.map((it) => it.region)])];
  return {
    app,
    verdict: { result, complete, missing },
    router: { node, synced, peers, index: [], map: [], asks, quarantine: [] },
    regions: [regionEntryOf(region, ownReport), ...otherEntries],
  };
}

function regionEntryOf(
  region: string,
  says: Answer<typeof API.explainInRegion> | AppError,
): Explanation["regions"][number] {
  const unmeasured = { region, ageMs: 0, rttMs: null };
  return says instanceof AppError
    ? { ...unmeasured, generation: null, grade: "stale", circuit: "open", says: null, problem: says.message }
    : { ...unmeasured, generation: says.generation, grade: "fresh", circuit: "closed", says };
}

/** Never throws, because the rest of the explanation is useful without the history. */
async function historyOf(fleet: Fleet, { agent, kind, workers }: ResolvingAgent, app: string): Promise<History> {
  const query = { since: `${HISTORY_DAYS}d`, limit: String(HISTORY_PAGE.max) };
  const ask = async (client: PatinaClient): Promise<History> => client.history(app, query, TIMEOUT_MS);
  const missing = (region: string, thrown: unknown): History => {
    return { changes: [], regions: [], missing: [{ region, reason: messageOf(thrown) }], more: false };
  };
  // One agent normally returns the history of all regions. During a router outage, each region's worker is asked
  // instead.
  if (workers === undefined) {
    const pendingHistory = kind === "standalone" ? askJournals(fleet, ask, hasNoGaps) : ask(agent);
    return pendingHistory.catch((thrown: unknown) => missing("the fleet", thrown));
  }
  const parts = [...workers].map(async ([region, worker]) =>
    worker instanceof AppError
      ? missing(region, worker)
      : ask(worker).catch((thrown: unknown) => missing(region, thrown)),
  );
  return mergeHistories(await Promise.all(parts), HISTORY_PAGE.max);
}
