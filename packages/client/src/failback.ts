/**
 * Finds the agent to which a watch can return after a failover. If the user listed the agents A, B and C, and the watch
 * is at C, then A and B are _preferred_. The watch returns to the first of them whose endpoint list is as good as C's.
 */
import type { AgentSearch } from "./better-agent.js";
import { isNoWorse } from "./gaps.js";

/** Asks all preferred agents at once. */
export async function findPreferredAgent(search: AgentSearch): Promise<string | undefined> {
  const preferredUrls = search.caller.agents.preference.before(search.urlInUse);
  const verdicts = await Promise.all(preferredUrls.map(async (url) => hasListAsGood(search, url)));
  return preferredUrls.find((_, at) => verdicts[at]);
}

/** Asks only the preferred agents that have failed and are due for a retry. */
export async function findRecoveredAgent(search: AgentSearch): Promise<string | undefined> {
  const { preference } = search.caller.agents;
  const recoveredUrls: string[] = [];
  await preference.retryFailedAgentsBefore(search.urlInUse, async (url) => {
    const hasRecovered = await hasListAsGood(search, url);
    if (hasRecovered) recoveredUrls.push(url);
    return hasRecovered;
  });
  return preference.userOrder.find((url) => recoveredUrls.includes(url));
}

async function hasListAsGood({ caller, probes, watchedList }: AgentSearch, url: string): Promise<boolean> {
  const candidateList = await probes.openWatch(caller, url).catch(() => undefined);
  return candidateList !== undefined && isNoWorse(candidateList, watchedList());
}
