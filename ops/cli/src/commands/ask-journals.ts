/** Asks the fleet about its past. */
import { PatinaClient } from "@patina/api/client";
import type { HistoryEnd } from "@patina/endpoints";
import { findAgent, type Fleet, knowingAll } from "@patina/operator";

const OTHER_WORKERS_MAX = 2;
const OTHER_WORKER_TIMEOUT_MS = 2000;

/** A worker that was down has a gap in its journal. A router then asks other workers, so without routers the command does that itself. */
export async function askJournals<T>(
  fleet: Fleet,
  request: (client: PatinaClient) => Promise<T>,
  isWhole: (answer: T) => boolean,
): Promise<T> {
  const { agents, what, kind } = await knowingAll(fleet);
  const first = await findAgent(agents, what);
  const answer = await request(first);
  if (kind === "routers" || isWhole(answer)) return answer;
  for (const { api } of agents.filter((it) => it.api !== first.url).slice(0, OTHER_WORKERS_MAX)) {
    // If this worker fails, the first answer stands, and names its gaps.
    const other = await request(new PatinaClient(api, { timeoutMs: OTHER_WORKER_TIMEOUT_MS })).catch(() => undefined);
    if (other !== undefined && isWhole(other)) return other;
  }
  return answer;
}

export function hasNoGaps({ regions, missing }: HistoryEnd): boolean {
  return missing.length === 0 && regions.every(({ gaps }) => gaps.length === 0);
}
