/**
 * Finds another agent for a watch whose endpoint list is incomplete. For example, the agent in use has lost contact
 * with the region fra, while another agent still lists the machines there.
 */
import type { AgentProbes } from "./agent-probes.js";
import type { Caller } from "./calls.js";
import { compare, isCurrent, type Listing } from "./gaps.js";

/** A response that takes this long suggests that the client's own network was down when the request was sent. */
const SLOW_AFTER_MS = 1500;
/** This spans two searches, so that each outage of a flapping link extends it. */
export const AVOID_SLOW_FOR_MS = 20_000;

export interface AgentSearch {
  /** The client's list of agents, its timeouts and its abort signal. */
  readonly caller: Caller;
  readonly probes: AgentProbes;
  readonly urlInUse: string;
  /** Returns the watch's latest list, which can change during the search. */
  readonly watchedList: () => Listing;
  /** When each agent last kept a search waiting, by its URL. */
  readonly lastSlowMs: Map<string, number>;
}

/** Asks all agents for their lists at once. Returns the first agent, in the user's order, that is worth moving to. */
export async function findBetterAgent(search: AgentSearch): Promise<string | undefined> {
  const { caller, probes, urlInUse, watchedList, lastSlowMs } = search;
  const { preference } = caller.agents;
  // Ask the agent in use too, because a watch's list and a lookup's response are not directly comparable. Otherwise B's
  // response could beat the watch at A, then A's response could beat the watch at B, and so on forever.
  const responses = new Map(preference.userOrder.map((url) => [url, ask(search, url)]));
  const responseInUse = await responses.get(urlInUse);
  const listInUse = responseInUse === undefined ? watchedList() : withCurrentRegions(responseInUse, watchedList());

  for (const [url, response] of responses) {
    if (url === urlInUse) continue;
    const candidateList = await response;
    if (candidateList === undefined) continue;
    // Between the outages of a flapping link, other hosts have better lists. But those omit the flapping host's own
    // machines, which are the only ones that its clients can reach during the next outage.
    const wasSlow = performance.now() - (lastSlowMs.get(url) ?? -Infinity) < AVOID_SLOW_FOR_MS;
    if (wasSlow && (listInUse.endpoints ?? []).length > 0) continue;
    // `hasNear` says whether the client has stated its location. If not, each agent lists its own nearest regions
    // first, so `compare` also checks that the move would not send traffic farther away.
    const verdict = compare(candidateList, listInUse, probes.hasNear);
    if (verdict === "worse") continue;
    // An equally good agent is worth the move only if the user listed it before the agent in use.
    if (verdict === "same" && !preference.before(urlInUse).includes(url)) continue;
    // Try a watch before moving, because an agent may serve lookups and still reject watches.
    const firstList = await probes.openWatch(caller, url).catch(() => undefined);
    if (firstList !== undefined) return url;
  }
  return undefined;
}

async function ask({ caller, probes, lastSlowMs }: AgentSearch, url: string): Promise<Listing | undefined> {
  const askedMs = performance.now();
  const list = await probes.getEndpoints(caller, url).catch(() => undefined);
  if (performance.now() - askedMs >= SLOW_AFTER_MS) lastSlowMs.set(url, performance.now());
  return list;
}

/** Returns the response with the watch's up-to-date regions added. `compare` needs them, but a response has none. */
function withCurrentRegions(response: Listing, watchedList: Listing): Listing {
  return { ...response, regions: watchedList.regions?.filter(isCurrent) ?? [] };
}
