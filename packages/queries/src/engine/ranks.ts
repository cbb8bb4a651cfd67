/** Numbers that put the rows of a sorted query in order. As few rows as possible get a new one, since each costs an event. */

/** The room between neighbours, for rows that come later. */
const STEP = 1 << 20;

/** Takes the present ranks of the rows in their new order, undefined for new rows. Returns ascending integers. */
export function ranksAfter(present: readonly (number | undefined)[]): number[] {
  const ranks: number[] = [];
  for (const at of [...longestAscending(present), present.length]) {
    const count = at - ranks.length;
    const high = present[at];
    const low = ranks.at(-1) ?? (high === undefined ? 0 : high - (count + 1) * STEP);
    const step = high === undefined ? STEP : Math.floor((high - low) / (count + 1));
    if (step === 0 || Math.abs(low) > 2 ** 52) return present.map((_, i) => (i + 1) * STEP);
    for (let i = 1; i <= count; i++) ranks.push(low + i * step);
    if (high !== undefined) ranks.push(high);
  }
  return ranks;
}

/** The places of a longest ascending subsequence, by patience sorting. */
function longestAscending(values: readonly (number | undefined)[]): number[] {
  const ends: number[] = [];
  const previous = new Int32Array(values.length);
  for (const [at, value] of values.entries()) {
    if (value === undefined) continue;
    let [low, high] = [0, ends.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((values[ends[middle] ?? 0] ?? 0) < value) low = middle + 1;
      else high = middle;
    }
    previous[at] = ends[low - 1] ?? -1;
    ends[low] = at;
  }
  const places: number[] = [];
  for (let at = ends.at(-1) ?? -1; at !== -1; at = previous[at] ?? -1) places.push(at);
  return places.reverse();
}
