/**
 * Sends the history requests of commands such as `patina apps history` and `patina timeline`. Each worker records
 * changes in its own journal, which has a gap for any time that the worker was down. A router deals with gaps by
 * querying other workers. In a fleet without routers, this file does that instead.
 */
import { PatinaClient } from "@patina/api/client";
import type { HistoryEnd } from "@patina/endpoints";
import { findAgent, type Fleet, type QueryTargets, wholeFleetTargets } from "@patina/operator";

const OTHER_WORKERS_MAX = 2;
const OTHER_WORKER_TIMEOUT_MS = 2000;

/**
 * Sends `request` to an agent that knows the whole fleet. If that agent is a worker and its response is incomplete,
 * tries a few other workers. Returns the first complete response, or else the original one. A caller that has
 * already chosen its `targets` passes them, because each choice waits for the hosts that are down.
 */
export async function queryHistoryWithFallback<T>(
  fleet: Fleet,
  request: (client: PatinaClient) => Promise<T>,
  isComplete: (answer: T) => boolean,
  targets?: QueryTargets,
): Promise<T> {
  const { agents, what, kind } = targets ?? (await wholeFleetTargets(fleet));
  const first = await findAgent(agents, what);
  const answer = await request(first);
  if (kind === "routers" || isComplete(answer)) return answer;
  // `request` may set its own long timeout, which a host without power would use up, so the workers are probed first.
  const others = agents.filter((it) => it.api !== first.url).slice(0, OTHER_WORKERS_MAX);
  const probes = others.map(async (it) => findAgent([it], what).catch(() => undefined));
  for (const probe of probes) {
    const api = (await probe)?.url;
    if (api === undefined) continue;
    // A failure can be ignored, because the first response is still usable and lists its gaps.
    const other = await request(new PatinaClient(api, { timeoutMs: OTHER_WORKER_TIMEOUT_MS })).catch(() => undefined);
    if (other !== undefined && isComplete(other)) return other;
  }
  return answer;
}

export function hasNoGaps({ regions, missing }: HistoryEnd): boolean {
  return missing.length === 0 && regions.every(({ gaps }) => gaps.length === 0);
}
