/**
 * Assigns _ranks_ to the rows of a live query (a SQL subscription) with an ORDER BY. A rank is a number by which the
 * client sorts its rows. Every changed rank costs an event, so as many rows as possible keep theirs, and new or moved
 * rows get ranks in the gaps between them.
 *
 * For example, if the rows' ranks in their new order are `[10, new, 20, 5, 30]`, the longest ascending subsequence is
 * 10, 20, 30. Those rows are the _anchors_, which keep their ranks, and the result is `[10, 15, 20, 25, 30]`.
 */

/** The initial gap between neighbouring ranks, which leaves room for later rows. */
const STEP = 1 << 20;
/** Beyond this, ranks come close to numbers that are no longer exact. */
const RANK_MAX = 2 ** 52;
const NO_INDEX = -1;

/**
 * Takes the rows' current ranks in their new order, with undefined for a new row, and returns their new, ascending
 * ranks.
 */
export function ranksAfter(currentRanks: readonly (number | undefined)[]): number[] {
  const ranks: number[] = [];
  // Each iteration ranks the rows before one anchor. The last has no anchor, and ranks the remaining rows.
  for (const anchorIndex of [...longestAscending(currentRanks), currentRanks.length]) {
    const rowsInGap = anchorIndex - ranks.length;
    const anchorRank = currentRanks[anchorIndex];
    const low = ranks.at(-1) ?? startOfFirstGap(anchorRank, rowsInGap);
    const step = anchorRank === undefined ? STEP : Math.floor((anchorRank - low) / (rowsInGap + 1));
    const isGapUsedUp = step === 0;
    if (isGapUsedUp || Math.abs(low) > RANK_MAX) return currentRanks.map((_, i) => (i + 1) * STEP); // Renumbers all.
    for (let i = 1; i <= rowsInGap; i++) ranks.push(low + i * step);
    if (anchorRank !== undefined) ranks.push(anchorRank);
  }
  return ranks;
}

/** Nothing precedes the first gap, so it starts low enough to give each row a full step. */
function startOfFirstGap(anchorRank: number | undefined, rowsInGap: number): number {
  return anchorRank === undefined ? 0 : anchorRank - (rowsInGap + 1) * STEP;
}

/** Returns the indexes of a longest ascending subsequence, found by patience sorting. */
function longestAscending(values: readonly (number | undefined)[]): number[] {
  // `ends[n]` is the index of the smallest value that ends an ascending subsequence of length n + 1.
  const ends: number[] = [];
  const predecessors = new Int32Array(values.length);
  for (const [index, value] of values.entries()) {
    if (value === undefined) continue;
    // The value extends the longest subsequence that ends below it.
    const length = countEndsBelow(value, ends, values);
    predecessors[index] = ends[length - 1] ?? NO_INDEX;
    ends[length] = index;
  }
  const backwards: number[] = [];
  let index = ends.at(-1) ?? NO_INDEX;
  while (index !== NO_INDEX) {
    backwards.push(index);
    index = predecessors[index] ?? NO_INDEX;
  }
  return backwards.reverse();
}

/** A binary search, which works because the values at `ends` ascend. */
function countEndsBelow(value: number, ends: readonly number[], values: readonly (number | undefined)[]): number {
  let low = 0;
  let high = ends.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const endValue = values[ends[middle] ?? 0] ?? 0;
    if (endValue < value) low = middle + 1;
    else high = middle;
  }
  return low;
}
