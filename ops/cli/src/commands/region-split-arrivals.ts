/**
 * To split a region, an operator stops the agents of some hosts (workers) in the region `from`, and joins those hosts
 * to the region `to`. `patina region split` then moves their rows, and this file tells it which workers have arrived.
 * They may have joined only a second ago, so the search is retried, and the result has a freshly discovered fleet.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, isUpFor } from "@patina/base";
import { API } from "@patina/contract";
import { findRegionAgent, isUnreachable, waitUntil } from "@patina/operator";
import { loadFleet } from "./options.js";
import type { Split } from "./region-split-prepare.js";

/** After `patina join`, it takes a few seconds until routers know a new region and its members know a new worker. */
const JOINED_WITHIN_MS = 30_000;

/**
 * Returns the workers that are running in the new region and not in the old one. If workers have stopped for the split,
 * waits briefly for one of them to arrive. Throws if no worker has arrived.
 */
export async function arrivedWorkers(initialSplit: Split): Promise<{ split: Split; workers: string[] }> {
  const { from, to, flags } = initialSplit;
  const source = await findRegionAgent(initialSplit.fleet, from);
  const { details = [] } = await source.call(API.listWorkers, { query: { details: true } });
  // A worker in transfer has stopped its agent, but its machines still get traffic (`out` is null).
  const inTransfer = details.filter(({ agent, out }) => agent === "left" && out === null).map(({ worker }) => worker);
  const staying = new Set(await runningWorkers(source));
  let { fleet } = initialSplit;
  let workers: string[] = [];
  let failure = undefined as AppError | undefined;
  const checkArrival = async (): Promise<boolean> => {
    try {
      const destination = await findRegionAgent(fleet, to);
      workers = (await runningWorkers(destination)).filter((worker) => !staying.has(worker));
      failure = undefined;
    } catch (thrown) {
      failure = asAppError(thrown);
      const mayBeStarting = failure.code === "region-unknown" || isUnreachable(thrown);
      if (!mayBeStarting) throw thrown;
    }
    if (inTransfer.length === 0 || inTransfer.some((worker) => workers.includes(worker))) return true;
    // Discover the fleet again, because the new region or its workers may only just have appeared.
    fleet = await loadFleet(flags);
    return false;
  };
  await waitUntil(checkArrival, JOINED_WITHIN_MS);
  if (workers.length > 0) return { split: { ...initialSplit, fleet }, workers };
  const hint = `Begin with --worker NAME: ops/guide/operate/regions.md#splitting-a-region.`;
  throw failure ?? new AppError("row-absent", `no worker has gone from ${from} to ${to}`, { hint });
}

/** Uses the gossip membership, because `/v1/workers` still counts a stopped agent as running for a while. */
async function runningWorkers(client: PatinaClient): Promise<string[]> {
  const { workers } = await client.call(API.listWorkers);
  const { self, members } = await client.call(API.listMembers);
  const running = [self, ...members].filter(({ state }) => isUpFor("presence", state));
  const nodes = new Set(running.map(({ nodeId }) => nodeId));
  return workers.filter(({ node }) => nodes.has(node)).map(({ worker }) => worker);
}
