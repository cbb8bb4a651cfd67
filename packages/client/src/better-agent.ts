/**
 * Finds another agent for a watch whose endpoint list is incomplete. For example, the agent in use has lost contact
 * with the region fra, while another agent still lists the machines there.
 */
import type { AgentProbes } from "./agent-probes.js";
import type { Caller } from "./calls.js";
import { compare, isCurrent, type Listing } from "./gaps.js";

export interface AgentSearch {
  /** The client's list of agents, its timeouts and its abort signal. */
  readonly caller: Caller;
  readonly probes: AgentProbes;
  readonly urlInUse: string;
  /** Returns the watch's latest list, which can change during the search. */
  readonly watchedList: () => Listing;
}

/** Asks all agents at once, and returns the first one in the user's order that is worth moving to. */
export async function findBetterAgent(search: AgentSearch): Promise<string | undefined> {
  const { caller, probes, urlInUse, watchedList } = search;
  const { preference } = caller.agents;
  // The agent in use gets the same request, so that like is compared with like. If we compared its watch with the
  // others' responses, two agents could each look better than the other, and the watch would move back and forth.
  const responses = new Map(
    preference.userOrder.map((url) => [url, probes.getEndpoints(caller, url).catch(() => undefined)]),
  );
  const responseInUse = await responses.get(urlInUse);
  const listInUse = responseInUse === undefined ? watchedList() : withCurrentRegions(responseInUse, watchedList());

  for (const [url, response] of responses) {
    if (url === urlInUse) continue;
    const candidateList = await response;
    if (candidateList === undefined) continue;
    // Without the option `near`, each agent prefers the regions near itself, so a move could send traffic farther away.
    const verdict = compare(candidateList, listInUse, probes.hasNear);
    if (verdict === "worse") continue;
    // An equally good agent is worth the move only if the user listed it earlier.
    if (verdict === "same" && !preference.before(urlInUse).includes(url)) continue;
    // An agent may serve lookups and still reject watches.
    const firstList = await probes.openWatch(caller, url).catch(() => undefined);
    if (firstList !== undefined) return url;
  }
  return undefined;
}

/** `compare` needs to know which regions are up to date. Only a watch reports that, so this copies them over. */
function withCurrentRegions(response: Listing, watchedList: Listing): Listing {
  return { ...response, regions: watchedList.regions?.filter(isCurrent) ?? [] };
}
