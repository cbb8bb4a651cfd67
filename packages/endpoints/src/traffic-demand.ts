/**
 * Suppose that a client normally uses iad's 100 machines, iad is unreachable, and the next region, fra, has only 4. To
 * avoid overloading fra, the traffic must be spread over further regions, which requires knowing how much there is.
 *
 * This file estimates that demand as the number of machines that would serve the client if nothing had failed. Here it
 * is 100, the size of iad. In general, it is the size of the largest region that meets two conditions: it is at least
 * as near as the region now serving, and it passes traffic on (`isLost` or `maySpill`). Without such a region, it is 0.
 */

export interface SizedRegion {
  readonly name: string;
  /** How many of the app's machines are meant to serve there, whether or not they are healthy. */
  readonly fullSize: number;
  readonly isSizeUnknown: boolean;
  /** The region is unreachable, or only just back. */
  readonly isLost: boolean;
  /** The region may pass traffic on even while it is reachable, if too many of its machines are unhealthy. */
  readonly maySpill: boolean;
  /** The more distant regions that the client prefers while this one is lost or on standby. */
  readonly overtakenBy: readonly string[];
}

interface Demand {
  readonly normalSize: number;
  /** Whether the size is that of a reachable region (`spill`), or of a lost one. */
  readonly reason: "spill" | "for-lost";
}

/** `regions` are in the client's order of preference, and `serving` is the first of them that works. */
export function estimateDemand(regions: readonly SizedRegion[], serving: SizedRegion): Demand {
  const servingIndex = regions.indexOf(serving);
  // A lost iad ranks after fra although it is nearer, and then has fra in its `overtakenBy`.
  const nearby = regions.filter(({ overtakenBy }, at) => at <= servingIndex || overtakenBy.includes(serving.name));

  const lost = nearby.filter(({ isLost }) => isLost);
  // A lost region of unknown size is assumed to be as large as the app's largest. Spreading a small region's traffic
  // too widely only costs latency, but sending a large region's traffic to a tiny neighbour takes that neighbour down.
  const lostSize = lost.some(({ isSizeUnknown }) => isSizeUnknown) ? largestSize(regions) : largestSize(lost);
  const spillingSize = largestSize(nearby.filter(({ maySpill }) => maySpill));

  if (spillingSize > lostSize) return { normalSize: spillingSize, reason: "spill" };
  return { normalSize: lostSize, reason: "for-lost" };
}

function largestSize(regions: readonly SizedRegion[]): number {
  return Math.max(0, ...regions.map(({ fullSize }) => fullSize));
}
