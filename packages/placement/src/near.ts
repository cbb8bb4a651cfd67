/**
 * Provides the three measures by which an app's regions are ordered for a client, from most to least important:
 *
 * 1. `healthRankOf` puts regions with problems last.
 * 2. `distanceTo` gives the great-circle distance, if both locations are known.
 * 3. `rttRank` lets a router break ties by its measured round-trip times, as when the client names no location. The
 *    times are rounded to powers of two, so that noise does not move an app's clients between regions.
 */
import type { Contact } from "@patina/endpoints";

export interface Location {
  /** In degrees, north and east positive. */
  readonly lat: number;
  readonly lon: number;
}

/** A region's name, or a place. */
export type Near = string | Location;

const EARTH_KM = 6371;
/** Distances are rounded down to a multiple of this, so that 110 km and 140 km count as equal. */
const SAME_KM = 50;
/** Round trips below this count as equal. */
const SAME_MS = 4;

/** In rounded km. It is 0 without `near`, -1 if `near` is this region, and Infinity if a location is unknown. */
export function distanceTo(
  region: string,
  near: Near | undefined,
  locationOf: (region: string) => Location | undefined,
): number {
  if (near === undefined) return 0;
  if (near === region) return -1;
  const from = typeof near === "string" ? locationOf(near) : near;
  const to = locationOf(region);
  if (from === undefined || to === undefined) return Infinity;
  return Math.floor(kilometres(from, to) / SAME_KM) * SAME_KM;
}

interface Ranked {
  readonly region: string;
  readonly source?: string;
  readonly contact?: Contact | undefined;
  readonly minority?: true | undefined;
  readonly class?: string | undefined;
}

/**
 * The fields with which a router tells agents that fewer than half of a region's hosts are left:
 *
 * - Agents read `minority`. They keep the region's rank, and send elsewhere the traffic that it cannot carry.
 * - The API also promises `returning`, so that a client which reads only `contact` ranks the region lower.
 */
export const AS_MINORITY = { contact: "returning", minority: true } as const;

/** The region's real `contact`, ignoring the `returning` that `AS_MINORITY` adds for clients. */
export function contactIn({ contact, minority }: Pick<Ranked, "contact" | "minority">): Contact | undefined {
  return minority === true && contact === "returning" ? undefined : contact;
}

/**
 * Ranks a region by its problems, which count before distance. Lower is better, and each problem in the list outweighs
 * all later ones.
 */
export function healthRankOf(region: Ranked): number {
  const contact = contactIn(region);
  const { source, class: cls } = region;
  // The problems are the digits of a binary number, so they add 8, 4, 2 and 1 to the rank.
  const problems = [source === "index", contact === "lost", cls === "standby", contact === "returning"];
  return problems.reduce((rank, hasProblem) => 2 * rank + Number(hasProblem), 0);
}

/** Sorts an already ordered list again for a client at `near`, by problems and distance. Ties keep their order. */
export function nearestFirst<T extends Ranked>(
  regions: readonly T[],
  near: Near | undefined,
  locationOf: (region: string) => Location | undefined,
): readonly T[] {
  if (near === undefined || regions.length < 2) return regions;
  // The distance is capped, because subtracting two infinite distances would give NaN.
  const distance = ({ region }: T): number => Math.min(Number.MAX_VALUE, distanceTo(region, near, locationOf));
  return regions.toSorted((a, b) => healthRankOf(a) - healthRankOf(b) || distance(a) - distance(b));
}

/** Returns 0 for up to 4 ms, 1 for up to 8 ms, 2 for up to 16 ms, and so on. An unmeasured region ranks last. */
export function rttRank(rttMs: number | undefined): number {
  return rttMs === undefined ? Infinity : Math.ceil(Math.log2(Math.max(SAME_MS, rttMs) / SAME_MS));
}

/** The haversine formula. */
function kilometres(a: Location, b: Location): number {
  const radians = (degrees: number): number => (degrees * Math.PI) / 180;
  const half = (degrees: number): number => Math.sin(radians(degrees) / 2) ** 2;
  const h = half(b.lat - a.lat) + Math.cos(radians(a.lat)) * Math.cos(radians(b.lat)) * half(b.lon - a.lon);
  return 2 * EARTH_KM * Math.asin(Math.min(1, Math.sqrt(h)));
}
