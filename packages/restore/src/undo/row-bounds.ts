/**
 * Lets `patina region undo` bring back a row's value in a column that was dropped.
 *
 * An undo resets rows to a checkpoint, which is a little older than the time that the operator asked for. The writes in
 * between must be kept, so the undo skips every row whose timestamp is in a protected interval.
 */
import type { Bounds } from "@patina/backup";
import type { SqlValue } from "@patina/base";

/**
 * Makes one row's protected interval start after the timestamp that the row has in the checkpoint. Dropping a column
 * erases a value without changing that timestamp, so the undo would otherwise skip the row, and not restore the value.
 */
export function boundsForRow(timestampInCheckpoint: SqlValue | undefined, bounds: Bounds): Bounds {
  const { earlier: protectedInterval } = bounds;
  if (protectedInterval === undefined) return bounds;
  if (typeof timestampInCheckpoint !== "bigint") return bounds; // The checkpoint lacks the row.
  const { after: intervalStart } = protectedInterval;
  if (timestampInCheckpoint <= intervalStart) return bounds; // The interval already starts late enough.
  return { ...bounds, earlier: { ...protectedInterval, after: timestampInCheckpoint } };
}
