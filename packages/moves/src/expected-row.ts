/**
 * A machine moves between regions in several steps. Each step is planned from the machine's row as it was read earlier,
 * and works like a compare-and-swap. This file builds the condition that must still hold when the step runs:
 *
 *   null                 there is still no row
 *   { app }              the row still belongs to this app, but may have been updated
 *   { app, writtenMs }   in addition, the row has not been written since
 */
import type { MachineAt, RowRead } from "./in-region.js";
import { hasRowMatchingNote } from "./lives.js";

/**
 * Returns the condition for a step in one region. `asRead` is what the planner read in that region: the machine's row,
 * and the region's record of the move (its note). `toleratesUpdates`, if defined, overrides the default below.
 */
export function expectedRow(asRead: MachineAt, toleratesUpdates: boolean | undefined): RowRead {
  if (asRead.row === undefined) return null;
  const app = asRead.app ?? "";
  // A worker may keep updating its machine's row during a move, and that should not fail the step. But a write could
  // also be a new machine that reuses the id. So by default, updates are allowed only if the region's note identifies
  // the row as the moving machine's (`hasRowMatchingNote`).
  const mayBeUpdated = toleratesUpdates ?? hasRowMatchingNote(asRead);
  return mayBeUpdated ? { app } : { app, writtenMs: asRead.writtenMs };
}
