/**
 * A machine moves between regions in several steps. Each step is planned from the machine's row as it was read earlier,
 * and works like a compare-and-swap. This file builds the condition that must still hold when the step runs:
 *
 *   null                 there is still no row
 *   { app }              the row still belongs to this app, but may have been updated
 *   { app, writtenMs }   in addition, the row has not been written since
 */
import type { MachineAt, RowRead } from "./in-region.js";
import { hasNotedRow } from "./lives.js";

/**
 * Returns the condition for a step in one region. `asRead` is what the planner read in that region: the machine's row,
 * and the region's record of the move (its note). `toleratesUpdates`, if defined, overrides the default below.
 */
export function expectedRow(asRead: MachineAt, toleratesUpdates: boolean | undefined): RowRead {
  if (asRead.row === undefined) return null;
  const app = asRead.app ?? "";
  // By default, allow updates only if the region's note is about this row's machine, rather than an earlier machine
  // with the same id. The row then belongs to the moving machine, whose worker may keep writing to it during the move.
  const mayBeUpdated = toleratesUpdates ?? hasNotedRow(asRead);
  return mayBeUpdated ? { app } : { app, writtenMs: asRead.writtenMs };
}
