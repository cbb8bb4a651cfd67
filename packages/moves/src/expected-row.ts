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

/** `asRead` is what one region had for the machine: its row, and its record of the move (a note), if they existed. */
export function expectedRow(asRead: MachineAt, toleratesUpdates: boolean | undefined): RowRead {
  if (asRead.row === undefined) return null;
  const app = asRead.app ?? "";
  // `hasNotedRow` means that the note is about this very machine, and not about an earlier one with its id. Such a row
  // may be updated by default, because a worker can keep writing to a machine during its move.
  const mayBeUpdated = toleratesUpdates ?? hasNotedRow(asRead);
  return mayBeUpdated ? { app } : { app, writtenMs: asRead.writtenMs };
}
