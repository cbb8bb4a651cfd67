/**
 * Cleans a peer's row that still has values for a column which was dropped, and perhaps added again later. A value from
 * before the drop is erased. A later value that was still meant for the old column is only hidden: it moves from the
 * row's `values` to its `unknownColumns`, which are stored where no query sees them.
 */
import { takeOutStaleValues } from "./stale-values.ts";
import type { DecodedState, Shape } from "./state-codec.ts";

export function hideOrEraseValues(
  tableShape: Shape,
  row: DecodedState,
  mustHide: (column: string) => boolean,
  mustAlsoErase: (column: string) => boolean,
): DecodedState {
  // The columns to hide get their default values.
  const { values, staleValues: newlyHidden } = takeOutStaleValues(tableShape, row, mustHide);
  const hidden = [...row.unknownColumns, ...newlyHidden].sort((a, b) => (a[0] < b[0] ? -1 : 1)); // By column name.
  return { values, unknownColumns: hidden.filter(([column]) => !mustAlsoErase(column)) };
}
