/**
 * Encodes shares as SRV records. Caddy counts records and ignores their weights, so a region gets records in proportion to its seats. HAProxy
 * reads the weights in steps of 256, and these correct the rounding.
 */

export interface Weighted {
  /** The machine's own. */
  readonly weight: number;
}

const STEP = 256;
const STEPS_MAX = 255;
/**
 * The weight of the heaviest record, also where all are equal. HAProxy keeps a machine that has left the answer for a moment, at its last
 * weight: if the others then fell to a lower scale, it would get most of the traffic.
 */
export const FULL_SRV_WEIGHT = STEP * STEPS_MAX;

/** How many of `recordsMax` records each region gets: one for each seat if they fit, and at least one for each of its `weights`. */
export function recordsBySeats(
  seats: readonly number[],
  recordsMax: number,
  weights: readonly number[] = [],
): number[] {
  const least = sumOf(weights) <= recordsMax ? weights : [];
  const counts = seats.map((own, at) => (own > 0 && at < recordsMax ? (least[at] ?? 1) : 0));
  const total = Math.min(recordsMax, sumOf(seats.map((own, at) => Math.max(own, counts[at] ?? 0))));
  for (let given = sumOf(counts); given < total; given++) {
    const claims = seats.map((own, at) => ((counts[at] ?? 0) < own ? own / ((counts[at] ?? 0) + 0.5) : 0));
    const next = claims.indexOf(Math.max(...claims));
    counts[next] = (counts[next] ?? 0) + 1;
  }
  return counts;
}

/**
 * Takes `count` of a region's machines, each with its part of the region's traffic. The chosen ones of a weight stand in for all of that
 * weight, and each weight has one if there is room: so a canary keeps its share in an app that is too large for one answer.
 */
export function standIns<T extends Weighted>(ordered: readonly T[], count: number): [machine: T, part: number][] {
  const classes = new Map<number, { readonly first: T; sum: number }>();
  for (const it of ordered) {
    const known = classes.get(it.weight) ?? { first: it, sum: 0 };
    known.sum += it.weight;
    classes.set(it.weight, known);
  }
  const hasRoom = classes.size <= count;
  // Without room, the others are chosen by chance: the heaviest machines would otherwise get the traffic of every client.
  const firsts = [...classes.values()].sort((a, b) => b.sum - a.sum).slice(0, hasRoom ? undefined : 1);
  const chosen = [...new Set([...firsts.map(({ first }) => first), ...ordered.slice(0, count)])].slice(0, count);
  const loads = chosen.map(({ weight }) =>
    hasRoom ? (classes.get(weight)?.sum ?? 0) / chosen.filter((it) => it.weight === weight).length : weight,
  );
  const total = sumOf(loads);
  return chosen.map((it, at) => [it, (loads[at] ?? 0) / total]);
}

/** Never 0, which clients take for "only if nothing else is left". */
export function srvWeights(shares: readonly number[]): number[] {
  const largest = Math.max(...shares);
  return shares.map((share) => STEP * Math.max(1, Math.round((STEPS_MAX * share) / largest)));
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, it) => sum + it, 0);
}
