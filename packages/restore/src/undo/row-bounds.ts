/**
 * Decides which writes to one row `patina region undo` must keep. An undo to 12:05 may use a checkpoint from 12:00.
 * Writes that the checkpoint may lack, say those after 11:59 and up to 12:05, must not be undone. `bounds.earlier` is
 * that protected interval.
 */
import type { Bounds } from "@patina/backup";
import type { SqlValue } from "@patina/base";

/**
 * If the checkpoint has this row's write of 11:59:30, only later writes need protection. This matters because dropping
 * a column erases values without changing timestamps. The erased row is still dated 11:59:30, and must be reverted.
 */
export function boundsForRow(timestampInCheckpoint: SqlValue | undefined, bounds: Bounds): Bounds {
  const { earlier: protectedInterval } = bounds;
  if (protectedInterval === undefined) return bounds;
  const isInCheckpoint = typeof timestampInCheckpoint === "bigint";
  if (!isInCheckpoint || timestampInCheckpoint <= protectedInterval.after) return bounds;
  return { ...bounds, earlier: { ...protectedInterval, after: timestampInCheckpoint } };
}
