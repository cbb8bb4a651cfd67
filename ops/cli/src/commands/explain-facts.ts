/**
 * Gathers the facts for `patina apps explain`: the app's endpoint list, each region's own report on the app, and the
 * app's recent history.
 *
 * Normally, one router (a global index server) collects the facts from all regions. Workers answer instead if the
 * routers are out of reach, or if the fleet is standalone and has none.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, appNameProblem, messageOf } from "@patina/base";
import { type Answer, API, HISTORY_PAGE } from "@patina/contract";
import { type Endpoint, type History, mergeHistories } from "@patina/endpoints";
import { findRouter, type Fleet } from "@patina/operator";
import { note } from "../output.js";
import { queryHistoryWithFallback, hasNoGaps } from "./ask-journals.js";
import { type Explanation, TIMEOUT_MS, explainFromWorkers } from "./explain-from-workers.js";
import { type ResolvingAgent, resolvingAgent } from "./resolving-agent.js";

export interface ExplainFacts extends Explanation {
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

export async function gatherFacts(fleet: Fleet, app: string, { near, tag }: ExplainQuestion): Promise<ExplainFacts> {
  const resolving = await preferRouter(fleet, await resolvingAgent(fleet, app, near));
  // `agent` is a router if `kind` is "routers". Otherwise it is a worker, because the routers are out of reach
  // ("workers") or because the fleet has no routers ("standalone").
  const { agent, kind, partialViewError: whyOnlyOneRegion } = resolving;
  const request = { path: { app }, timeoutMs: TIMEOUT_MS };
  // An invalid app name has no endpoint list. The regions' reports explain what is wrong with the name.
  const hasList = appNameProblem(app) === undefined;
  const [explanation, shares, list, history] = await Promise.all([
    kind === "routers" ? agent.call(API.explain, request) : explainFromWorkers(resolving, app),
    hasList ? agent.call(API.getShares, { ...request, query: { near, tag } }) : undefined,
    hasList ? agent.call(API.getEndpoints, { ...request, query: { near, tag } }) : undefined,
    historyOf(fleet, resolving, app),
  ]);
  if (whyOnlyOneRegion !== undefined)
    note(`Only the machines of this worker's region are explained, because ${whyOnlyOneRegion.message}.`);
  const answeredBy = kind === "routers" ? "router" : "worker";
  return { ...explanation, shares, endpoints: list?.endpoints ?? [], history, answered_by: answeredBy };
}

/**
 * Returns a router in place of the chosen worker if possible, because a router knows more. For example, a worker is
 * chosen if the user has a tunnel to that worker, but the user may also be able to reach a router directly.
 */
async function preferRouter(fleet: Fleet, resolving: ResolvingAgent): Promise<ResolvingAgent> {
  const { kind, workers: fallbackByRegion } = resolving;
  // The kind "workers" covers two cases. If all routers have been tried in vain, `fallbackByRegion` has one worker per
  // region. Otherwise it is undefined, and the routers are still worth trying.
  const haveRoutersFailed = fallbackByRegion !== undefined;
  if (kind !== "workers" || haveRoutersFailed) return resolving;
  const router = await findRouter(fleet).catch(() => undefined);
  return router === undefined ? resolving : { kind: "routers", agent: router, agents: fleet.global };
}

/**
 * Fetches the app's recent history. A failed request becomes an entry in the history's `missing` list, because the rest
 * of the explanation is useful without the history.
 */
async function historyOf(fleet: Fleet, resolving: ResolvingAgent, app: string): Promise<History> {
  const { agent, kind, workers: fallbackByRegion } = resolving;
  const query = { since: `${HISTORY_DAYS}d`, limit: String(HISTORY_PAGE.max) };
  const ask = async (client: PatinaClient): Promise<History> => client.history(app, query, TIMEOUT_MS);
  const missing = (region: string, thrown: unknown): History => {
    return { changes: [], regions: [], missing: [{ region, reason: messageOf(thrown) }], more: false };
  };
  if (fallbackByRegion === undefined) {
    // One agent returns the whole history. In a standalone fleet, that agent is a worker, which has recorded nothing
    // while it was down. If the history has such gaps, `queryHistoryWithFallback` repeats the request at other workers.
    const pendingHistory =
      kind === "standalone"
        ? queryHistoryWithFallback(fleet, ask, hasNoGaps, { ...resolving, what: "the fleet" })
        : ask(agent);
    return pendingHistory.catch((thrown: unknown) => missing("the fleet", thrown));
  }
  // No router is reachable, so ask one worker of each region. For an unreachable region, the map holds an error.
  const parts = [...fallbackByRegion].map(async ([region, worker]) =>
    worker instanceof AppError
      ? missing(region, worker)
      : ask(worker).catch((thrown: unknown) => missing(region, thrown)),
  );
  return mergeHistories(await Promise.all(parts), HISTORY_PAGE.max);
}
