/**
 * To look up an app, a router sends a request to each region where the global index lists the app. The index may be
 * outdated, so the router may also "probe" unlisted regions. This file divides the requests into two rounds of limited
 * size. Most probes wait for the second round, which is sent only if the first finds no healthy machine.
 */
import type { RouterConfig } from "./config.js";
import type { PlannedRequest, ResolveOptions, RouterView } from "./lookup-plan.js";
import { sortByPreference } from "./region-order.js";

interface Candidates {
  /** Requests to the regions for which the global index lists the app. */
  readonly listed: readonly PlannedRequest[];
  /** Requests to regions that might have the app although the index does not say so. */
  readonly probes: readonly PlannedRequest[];
}

/** The requests that are sent, and the others, each with a note that says why it is skipped. */
export interface Round {
  readonly asks: readonly PlannedRequest[];
  readonly skipped: readonly { readonly ask: PlannedRequest; readonly note: string }[];
}

export function chooseRounds(
  view: RouterView,
  app: string,
  { listed, probes }: Candidates,
  options: ResolveOptions,
  config: RouterConfig,
): { firstRound: Round; secondRound: Round } {
  // `wait` names a write that the result must include. The index may not show it yet, so round 1 asks every region.
  const awaitsWrite = options.wait !== undefined;
  // An `unheard` region responds to this router, but its updates to the index do not arrive here.
  const isUrgent = ({ region }: PlannedRequest): boolean => awaitsWrite || view.unheard?.includes(region) === true;
  const chooseBest = (candidates: readonly PlannedRequest[], max: number): Round =>
    limitAsks(sortByPreference(view, app, candidates, options.near), max);

  // First round: the listed regions, and the probes that cannot wait. Probes normally have a low limit (`probesMax`),
  // but an awaited write could be in any region, so only the limit of the whole round applies (`candidatesMax`).
  const urgentProbes = chooseBest(probes.filter(isUrgent), awaitsWrite ? config.candidatesMax : config.probesMax);
  const { asks, skipped } = chooseBest([...listed, ...urgentProbes.asks], config.candidatesMax);
  const firstRound = { asks, skipped: [...skipped, ...urgentProbes.skipped] };
  // Second round: all other probes.
  const notUrgent = probes.filter((ask) => !isUrgent(ask));
  return { firstRound, secondRound: chooseBest(notUrgent, config.probesMax) };
}

/** Selects the first `asksMax` regions that have an address, and notes why each of the others is not asked. */
function limitAsks(ordered: readonly PlannedRequest[], asksMax: number): Round {
  const withAddress = ordered.filter(({ apis }) => apis.length > 0);
  const asks = withAddress.slice(0, asksMax);
  const overLimit = withAddress
    .slice(asksMax)
    .map((ask) => ({ ask, note: `not asked: more than ${asksMax} candidates` }));
  const withoutAddress = ordered.filter(({ apis }) => apis.length === 0);
  return {
    asks,
    skipped: [...overLimit, ...withoutAddress.map((ask) => ({ ask, note: "not asked: no address known" }))],
  };
}
