/**
 * Computes and applies the difference between two lists of machine rows. The patch describes the whole new list, as new
 * rows and as `[from, count]` ranges to copy from the old list. If `[a, b, c, d]` becomes `[a, b, x, d]`, the patch is
 * `[[0, 2], x, [3, 1]]`. An unchanged row is usually the same object in both, so only changed rows are serialised.
 */
import { assert } from "@patina/base";
import type { MachineRow } from "@patina/endpoints";
import type { RegionPatch } from "./messages.ts";

export type Rows = readonly MachineRow[];
type RowsPatch = NonNullable<RegionPatch["rows"]>;
type Range = [from: number, count: number];
/** Reduces a row to the columns that the subscriber gets. */
type ToRecord = (row: MachineRow) => MachineRow;

/** Returns undefined if the lists are equal. */
export function rowsPatch(before: Rows, after: Rows, toRecord: ToRecord): RowsPatch | undefined {
  if (before === after) return undefined;
  const shorter = Math.min(before.length, after.length);
  // Count the identical rows at both ends (2 and 1 in the example), so that only the middle has to be looked up.
  let head = 0;
  while (head < shorter && before[head] === after[head]) head++;
  let tail = 0;
  while (head + tail < shorter && before[before.length - 1 - tail] === after[after.length - 1 - tail]) tail++;
  const middle = after.slice(head, after.length - tail);
  const findInOldMiddle = rowFinder(before.slice(head, before.length - tail), middle, toRecord);

  const patch: (MachineRow | Range)[] = [];
  appendRange(patch, 0, head);
  for (const row of middle) {
    const index = findInOldMiddle(row);
    if (index === undefined) patch.push(toRecord(row));
    else appendRange(patch, head + index, 1);
  }
  appendRange(patch, before.length - tail, tail);
  return before.length === after.length && onlyCopiesFromStart(patch) ? undefined : patch;
}

/**
 * Returns a function that finds a row's index in `before`: that of the same object, or else of an equal row that is not
 * in `after`.
 */
function rowFinder(before: Rows, after: Rows, toRecord: ToRecord): (row: MachineRow) => number | undefined {
  const byRow = new Map(before.map((row, at) => [row, at]));
  const staying = new Set(after);
  const byText = new Map<string, number[]>();
  for (const [at, row] of before.entries()) {
    if (staying.has(row)) continue;
    const text = JSON.stringify(toRecord(row));
    const places = byText.get(text);
    if (places === undefined) byText.set(text, [at]);
    else places.push(at);
  }
  // Reversed, so that `pop` returns the indexes of equal rows in their original order.
  for (const places of byText.values()) places.reverse();
  return (row) => {
    const sameObjectAt = byRow.get(row);
    if (sameObjectAt !== undefined || byText.size === 0) return sameObjectAt;
    return byText.get(JSON.stringify(toRecord(row)))?.pop();
  };
}

/** Adjacent ranges are merged: `[0, 2]` and `[2, 1]` become `[0, 3]`. */
function appendRange(patch: (MachineRow | Range)[], from: number, count: number): void {
  const last = patch.at(-1);
  if (Array.isArray(last) && last[0] + last[1] === from) last[1] += count;
  else if (count > 0) patch.push([from, count]);
}

/** Whether the patch is `[]` or `[[0, n]]`. */
function onlyCopiesFromStart(patch: RowsPatch): boolean {
  return patch.length <= 1 && patch.every((piece) => Array.isArray(piece) && piece[0] === 0);
}

export function applyToRows(rowsBefore: Rows, patch: RowsPatch): Rows {
  const rows: MachineRow[] = [];
  for (const piece of patch) {
    if (!Array.isArray(piece)) {
      rows.push(piece as MachineRow);
      continue;
    }
    const [from, count] = piece as Range;
    assert(from >= 0 && from + count <= rowsBefore.length, "a patch copies only rows that were there");
    for (const row of rowsBefore.slice(from, from + count)) rows.push(row);
  }
  return rows;
}
