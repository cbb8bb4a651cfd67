/**
 * Lets `patina region undo` bring back a row's value in a column that was dropped.
 *
 * An undo to 10:00 resets rows to their state in a checkpoint (a backup). It normally skips every row that was last
 * written before 10:00, because such a row needs no undoing. However, dropping a column erases values without changing
 * the rows' timestamps, so those rows would wrongly be skipped too.
 */
import type { Bounds } from "@patina/backup";
import type { SqlValue } from "@patina/base";

/**
 * Narrows the range of timestamps for which the undo skips one row. If the checkpoint has the row as written at 09:00,
 * "before 10:00" becomes "after 09:00 and before 10:00". If the row is still dated 09:00, it now gets its value back.
 */
export function boundsForRow(timestampInCheckpoint: SqlValue | undefined, bounds: Bounds): Bounds {
  const { earlier: skippedRange } = bounds;
  if (skippedRange === undefined) return bounds;
  if (typeof timestampInCheckpoint !== "bigint") return bounds; // The checkpoint lacks the row.
  const { after: rangeStart } = skippedRange;
  if (timestampInCheckpoint <= rangeStart) return bounds; // The range already starts late enough.
  return { ...bounds, earlier: { ...skippedRange, after: timestampInCheckpoint } };
}
