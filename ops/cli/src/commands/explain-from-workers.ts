/**
 * `patina apps explain` normally has a router (a global index server) collect each region's report on the app. If no
 * router is available, this file asks the regions' own agents (workers), and returns their reports in the router's
 * format. Workers have no global index and receive no region heartbeats, so those fields get placeholder values.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import type { ResolvingAgent } from "./resolving-agent.js";

export type Explanation = Answer<typeof API.explain>;

export const TIMEOUT_MS = 10_000;

/** `agent` is the worker that does the lookup. `workers` maps regions to a worker, or to why none was reachable. */
export async function explainFromWorkers(
  { agent, workers = new Map() }: ResolvingAgent,
  app: string,
): Promise<Explanation> {
  const fetchReport = async (worker: PatinaClient) =>
    worker.call(API.explainInRegion, { path: { app }, timeoutMs: TIMEOUT_MS });
  const fetchEntry = async (region: string, worker: PatinaClient | AppError) => {
    if (worker instanceof AppError) return regionEntryOf(region, worker);
    return regionEntryOf(region, await fetchReport(worker).catch(asAppError));
  };
  const otherWorkers = [...workers].filter(([, worker]) => worker !== agent);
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
