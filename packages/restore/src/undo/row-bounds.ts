/**
 * Decides which writes to one row `patina region undo` must keep.
 *
 * An undo to 12:05 resets rows to their values in an older checkpoint. That checkpoint lacks the last writes before
 * 12:05, which the operator wants to keep. Rows with a timestamp in a protected interval, say from 11:59 to 12:05, are
 * therefore left alone.
 */
import type { Bounds } from "@patina/backup";
import type { SqlValue } from "@patina/base";

/** Shortens the protected interval for one row, so that it excludes the write that the checkpoint already has. */
export function boundsForRow(timestampInCheckpoint: SqlValue | undefined, bounds: Bounds): Bounds {
  const { earlier: protectedInterval } = bounds;
  if (protectedInterval === undefined) return bounds;
  if (typeof timestampInCheckpoint !== "bigint") return bounds; // The checkpoint lacks the row.
  const { after: intervalStart } = protectedInterval;
  if (timestampInCheckpoint <= intervalStart) return bounds;

  // Suppose that the checkpoint has the row as written at 12:00, and a column was dropped at 12:10. The drop erased a
  // value, but left the row dated 12:00. The undo can bring that value back only if the protection starts after 12:00.
  return { ...bounds, earlier: { ...protectedInterval, after: timestampInCheckpoint } };
}
