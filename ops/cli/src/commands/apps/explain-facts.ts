/**
 * Gathers the facts for `patina apps explain`: the app's endpoint list, each region's own report on the app, and the
 * app's recent history.
 *
 * Normally, one router collects the facts from all regions. Workers answer instead if the routers are out of reach, or
 * if the fleet is standalone and has none.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, appNameProblem, asAppError, messageOf, printable } from "@patina/base";
import { type Answer, API, HISTORY_PAGE } from "@patina/contract";
import { CALLER_UNKNOWN, type Endpoint, type History, mergeHistories } from "@patina/endpoints";
import { findRegionAgent, findRouter, type Fleet, mapLimited } from "@patina/operator";
import { note } from "../../output.ts";
import { queryHistoryWithFallback, hasNoGaps } from "../../steps/ask-journals.ts";
import { resolvingAgent, type ResolvingAgent } from "./resolving-agent.ts";

export interface ExplainFacts extends Explanation {
  /** How the app's traffic is split between regions and machines. */
  readonly shares: Answer<typeof API.getShares> | undefined;
  /** The endpoints that a lookup of the app returns. */
  readonly endpoints: readonly Endpoint[];
  readonly history: History;
  readonly answered_by: "router" | "worker";
  /**
   * Only for a local app: what a lookup returns to the clients of each region that is explained. That is the region in
   * `--near`, or else every region that has or recently had the app.
   */
  readonly local?: readonly LocalLookup[];
  /** Set if the app is local in some region, but the router lacks the rule. */
  readonly router_lacks_rule?: true;
}

export interface LocalLookup extends Pick<ExplainFacts, "verdict" | "endpoints"> {
  readonly region: string;
}

export interface ExplainQuestion {
  readonly near?: string | undefined;
  readonly tag?: string | undefined;
}

type Description = NonNullable<Answer<typeof API.explainInRegion>["descriptions"]>[number];

/** Undefined for a healthy machine without a container. */
export function descriptionOf(
  { regions }: ExplainFacts,
  { region, id }: Pick<Endpoint, "region" | "id">,
): Description | undefined {
  return regions.find((it) => it.region === region)?.says?.descriptions?.find((it) => it.id === id);
}

export const HISTORY_DAYS = 7;

export async function gatherFacts(fleet: Fleet, app: string, { near, tag }: ExplainQuestion): Promise<ExplainFacts> {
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
  const facts = { ...explanation, shares, endpoints: list?.endpoints ?? [], history, answered_by: answeredBy } as const;
  const isLocal = list?.local === true || explanation.regions.some(({ says }) => says?.local === true);
  if (!isLocal || !hasList) return facts;
  if (kind !== "routers" || list?.local === true) return withLocalLookups(facts, resolving, { near, tag });
  // This router judges the app by all its regions, so only the workers know what their clients get.
  const workers = await mapLimited(Object.keys(fleet.regions), async (region) =>
    findRegionAgent(fleet, region).then(
      (worker) => [[region, worker] as const],
      () => [],
    ),
  );
  const viaWorkers = { ...resolving, fallbackByRegion: new Map(workers.flat()) };
  return { ...(await withLocalLookups(facts, viaWorkers, { near, tag })), shares: undefined, router_lacks_rule: true };
}

/** Replaces the plain lookup, which a router cannot answer for a local app, with one for each region's clients. */
async function withLocalLookups(
  facts: ExplainFacts,
  { agent, fallbackByRegion }: ResolvingAgent,
  { near, tag }: ExplainQuestion,
): Promise<ExplainFacts> {
  const isRegionNamed = [...facts.regions.map(({ region }) => region), ...facts.router.asks].includes(near ?? "");
  if (near !== undefined && !isRegionNamed)
    note(
      `${printable(near)} names no region that can be explained here, so the local app is explained for each region.`,
    );
  const regions = near !== undefined && isRegionNamed ? [near] : regionsWithTraces(facts);
  const local = await mapLimited(regions, async (region): Promise<LocalLookup> => {
    // Without routers, only a region's own worker knows what its clients get.
    const worker = fallbackByRegion?.get(region);
    if (worker instanceof AppError) {
      const verdict = { result: "unknown", complete: false, missing: [{ region, reason: worker.message }] } as const;
      return { region, verdict, endpoints: [] };
    }
    const client = worker ?? agent;
    const request = { path: { app: facts.app }, query: { near: region, tag }, timeoutMs: TIMEOUT_MS };
    const { result, complete, missing = [], endpoints = [] } = await client.call(API.getEndpoints, request);
    const isHere = (it: { readonly region: string }): boolean => it.region === region;
    return {
      region,
      verdict: { result, complete, missing: missing.filter(isHere) },
      endpoints: endpoints.filter(isHere),
    };
  });
  return {
    ...facts,
    verdict: combinedVerdict(local.length === 0 ? [facts] : local),
    endpoints: local.flatMap(({ endpoints }) => endpoints),
    shares: isRegionNamed ? facts.shares : undefined,
    local,
  };
}

/** A router's remark that it lacks the caller's region is left out, because that is no fault. */
function combinedVerdict(lookups: readonly Pick<ExplainFacts, "verdict">[]): ExplainFacts["verdict"] {
  const verdicts = lookups.map(({ verdict }) => verdict);
  const result = (["found", "unknown"] as const).find((it) => verdicts.some((one) => one.result === it)) ?? "absent";
  const missing = verdicts.flatMap((it) => it.missing).filter(({ region }) => region !== CALLER_UNKNOWN.region);
  return { result, complete: verdicts.every(({ complete }) => complete), missing };
}

/** The regions in which the app has machines, an entry in the index, or a history. */
function regionsWithTraces({ regions, router, history, endpoints }: ExplainFacts): string[] {
  const withMachines = regions.filter(({ says }) => (says?.machines ?? 0) > 0);
  const traces = [...withMachines, ...router.map, ...history.changes, ...endpoints];
  return [...new Set(traces.map(({ region }) => region))].sort();
}

/**
 * Returns a router in place of the chosen worker if possible, because a router knows more. For example, a worker is
 * chosen if the user has a tunnel to that worker, but the user may also be able to reach a router directly.
 */
async function preferRouter(fleet: Fleet, resolving: ResolvingAgent): Promise<ResolvingAgent> {
  const { kind, fallbackByRegion } = resolving;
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
  const { agent, kind, fallbackByRegion } = resolving;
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

type Explanation = Answer<typeof API.explain>;

const TIMEOUT_MS = 10_000;

/**
 * Asks the workers for their reports, and returns them in the router's format. Workers have no global index and receive
 * no region heartbeats, so those fields get placeholder values.
 */
async function explainFromWorkers(
  { agent, fallbackByRegion = new Map() }: ResolvingAgent,
  app: string,
): Promise<Explanation> {
  const fetchReport = async (worker: PatinaClient) =>
    worker.call(API.explainInRegion, { path: { app }, timeoutMs: TIMEOUT_MS });
  const fetchEntry = async (region: string, worker: PatinaClient | AppError) => {
    if (worker instanceof AppError) return regionEntryOf(region, worker);
    return regionEntryOf(region, await fetchReport(worker).catch(asAppError));
  };
  const otherWorkers = [...fallbackByRegion].filter(([, worker]) => worker !== agent);
  const [localReport, lookup, ...otherEntries] = await Promise.all([
    fetchReport(agent),
    agent.call(API.getPlacement, { path: { app }, query: { everywhere: true } }),
    ...otherWorkers.map(([region, worker]) => fetchEntry(region, worker)),
  ]);
  const { region, node, synced, peers } = localReport;
  const queriedRegions = [...new Set([region, ...lookup.regions.map((it) => it.region)])];
  return {
    app,
    verdict: { result: lookup.result, complete: lookup.complete, missing: lookup.missing },
    router: { node, synced, peers, index: [], map: [], asks: queriedRegions, quarantine: [] },
    regions: [regionEntryOf(region, localReport), ...otherEntries],
  };
}

/** `says` is the region's report. If that is an error, the entry looks as if a router had lost contact. */
function regionEntryOf(
  region: string,
  says: Answer<typeof API.explainInRegion> | AppError,
): Explanation["regions"][number] {
  const unmeasured = { region, ageMs: 0, rttMs: null };
  return says instanceof AppError
    ? { ...unmeasured, generation: null, grade: "stale", circuit: "open", says: null, problem: says.message }
    : { ...unmeasured, generation: says.generation, grade: "fresh", circuit: "closed", says };
}
