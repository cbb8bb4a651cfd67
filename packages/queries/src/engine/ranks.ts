/**
 * Assigns _ranks_ to the rows of a live query (a SQL subscription) with an ORDER BY. A rank is a number by which the
 * client sorts its rows. Every changed rank costs an event, so as many rows as possible keep theirs, and new or moved
 * rows get ranks in the gaps between them.
 */

/** The initial gap between neighbouring ranks, which leaves room for later rows. */
const STEP = 1 << 20;

/**
 * Takes the rows' current ranks in their new order, with undefined for a new row, and returns their new, ascending
 * ranks.
 */
export function ranksAfter(currentRanks: readonly (number | undefined)[]): number[] {
  const ranks: number[] = [];
  // The row at `at` keeps its rank. The `count` rows before it are spread evenly between `low` and `high`. The last
  // iteration has no `high`, and handles the rows after the last kept rank.
  for (const at of [...longestAscending(currentRanks), currentRanks.length]) {
    const count = at - ranks.length;
    const high = currentRanks[at];
    const low = ranks.at(-1) ?? (high === undefined ? 0 : high - (count + 1) * STEP);
    const step = high === undefined ? STEP : Math.floor((high - low) / (count + 1));
    // If a gap is used up, or the numbers become too large to be exact, all rows are renumbered.
    if (step === 0 || Math.abs(low) > 2 ** 52) return currentRanks.map((_, i) => (i + 1) * STEP);
    for (let i = 1; i <= count; i++) ranks.push(low + i * step);
    if (high !== undefined) ranks.push(high);
  }
  return ranks;
}

/** Returns the indexes of a longest ascending subsequence, found by patience sorting. */
function longestAscending(values: readonly (number | undefined)[]): number[] {
  // `ends[n]` is the index of the smallest value that ends a subsequence of length n + 1. `previous` links each index
  // to its predecessor in that subsequence, or holds -1.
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
