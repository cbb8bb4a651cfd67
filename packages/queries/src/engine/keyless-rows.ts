/**
 * Recognises updated rows in a live query (a SQL subscription) whose result has no primary key. Such a row is known
 * only by its cells, so if `["shop",2]` becomes `["shop",3]`, one row seems removed and another added. Pairing the two
 * lets clients see one update instead. Rows are paired if their first cells are equal, or if the new result has just
 * one row, and just one was removed.
 */
import type { KeyedCells } from "./whole-runs.ts";

/**
 * `oldRows[i]` is the row that `result[i]` replaces, or undefined if `result[i]` seems new. This fills those gaps by
 * moving rows out of `removedRows`. It yields after each row, so that the caller can let other queries run.
 */
export function* pairRemovedWithAdded<Row extends { readonly cells: string }>(
  result: readonly KeyedCells[],
  oldRows: (Row | undefined)[],
  removedRows: Set<Row>,
): Generator<void> {
  const isSingleRow = result.length === 1 && removedRows.size === 1;
  const pairingKey = (cells: string): string => (isSingleRow ? "the only row" : firstCellOf(cells));

  const candidates = new Map<string, Row>();
  for (const row of removedRows) {
    candidates.set(pairingKey(row.cells), row);
    yield;
  }
  for (const [i, [, cells]] of result.entries()) {
    const seemsNew = oldRows[i] === undefined;
    const candidate = seemsNew ? candidates.get(pairingKey(cells)) : undefined;
    if (candidate !== undefined) {
      const wasUnpaired = removedRows.delete(candidate);
      if (wasUnpaired) oldRows[i] = candidate;
    }
    yield;
  }
}

function firstCellOf(cells: string): string {
  return JSON.stringify((JSON.parse(cells) as unknown[])[0]);
}
