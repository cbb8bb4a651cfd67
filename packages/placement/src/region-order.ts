/**
 * Sorts the regions that a router will ask for an app's machines, best first. Each `ask` is the planned request to one
 * region. Health counts first, then distance from the client, then the router's round-trip time. A hash of the app's
 * name breaks ties.
 *
 * Health includes `contact`, which is set only if a region is unreachable or has just returned. It does not include the
 * age of the region's heartbeat, because after a router's restart the first heartbeat to arrive would then win.
 */
import { rendezvous } from "@patina/base";
import { distanceTo, type Location, type Near, healthRankOf, rttRank } from "./near.js";
import type { PlannedRequest, RouterView } from "./lookup-plan.js";

/** In each number, lower is better. */
interface ScoredRequest {
  readonly ask: PlannedRequest;
  readonly healthRank: number;
  readonly distance: number;
  readonly roundTripRank: number;
  readonly hashPosition: number;
}

/**
 * A region that has dropped back because of its health gets `nearerThan`, the farther regions that have overtaken it.
 * If fra is unreachable, a client in fra may get the order iad, fra, and fra then has `nearerThan: ["iad"]`.
 */
export function sortByPreference(
  view: RouterView,
  app: string,
  asks: readonly PlannedRequest[],
  near: Near | undefined,
): PlannedRequest[] {
  const locationOf = (region: string): Location | undefined => view.regions.get(region)?.location;
  const names = asks.map(({ region }) => region);
  const hashPositions = new Map(rendezvous(app, names).map((region, position) => [region, position]));
  const scored = asks.map((ask) => ({
    ask,
    healthRank: healthRankOf(ask),
    distance: distanceTo(ask.region, near, locationOf),
    roundTripRank: rttRank(view.rttMs?.(ask.region)),
    hashPosition: hashPositions.get(ask.region) ?? 0,
  }));
  scored.sort((a, b) => (isPreferred(a, b) ? -1 : 1));
  return scored.map((entry, position) => {
    const { ask } = entry;
    const hasBestHealth = ask.contact === undefined && ask.class !== "standby";
    if (hasBestHealth) return ask;
    const farther = scored.slice(0, position).filter((other) => isNearer(entry, other));
    return farther.length === 0 ? ask : { ...ask, nearerThan: farther.map((other) => other.ask.region) };
  });
}

function isPreferred(a: ScoredRequest, b: ScoredRequest): boolean {
  return a.healthRank === b.healthRank ? isNearer(a, b) : a.healthRank < b.healthRank;
}

function isNearer(a: ScoredRequest, b: ScoredRequest): boolean {
  if (a.distance !== b.distance) return a.distance < b.distance;
  if (a.roundTripRank !== b.roundTripRank) return a.roundTripRank < b.roundTripRank;
  return a.hashPosition <= b.hashPosition;
}
