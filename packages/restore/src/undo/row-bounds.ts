/**
 * Lets `patina region undo` bring back the values that were erased by dropping a column.
 *
 * Say that a row is written at 09:00 and saved in a backup (checkpoint). At 10:15, an operator drops a column, which
 * erases a value but leaves the row dated 09:00. An undo to 10:00 normally skips all rows dated before 10:00, so it
 * would skip this row, and the value would stay lost.
 */
import type { Bounds } from "@patina/backup";
import type { SqlValue } from "@patina/base";

/**
 * Returns `bounds` adjusted for one row, so that the undo skips the row only if it is newer than the checkpoint's copy.
 * In the example, the skipped range shrinks from "before 10:00" to "after 09:00 and before 10:00".
 */
export function boundsForRow(timestampInCheckpoint: SqlValue | undefined, bounds: Bounds): Bounds {
  const { earlier: skippedRange } = bounds;
  if (skippedRange === undefined) return bounds;
  if (typeof timestampInCheckpoint !== "bigint") return bounds; // The checkpoint lacks the row.
  const { after: rangeStart } = skippedRange;
  if (timestampInCheckpoint <= rangeStart) return bounds; // The range already starts late enough.
  return { ...bounds, earlier: { ...skippedRange, after: timestampInCheckpoint } };
}
