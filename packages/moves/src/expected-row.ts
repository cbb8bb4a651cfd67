/**
 * A step of a machine's move is planned from a row that was read earlier, and works like a compare-and-swap. This file
 * decides what must still be true of the row when the step runs.
 */
import type { MachineAt, RowRead } from "./in-region.js";
import { hasNotedRow } from "./lives.js";

/** `asRead` is what the region had for the machine's id. A result of null means that there must still be no row. */
export function expectedRow(asRead: MachineAt, toleratesUpdates: boolean | undefined): RowRead {
  if (asRead.row === undefined) return null;
  const app = asRead.app ?? "";
  // Workers may update a moving machine, so by default, a row may change once its move is recorded in a note.
  const mayBeUpdated = toleratesUpdates ?? hasNotedRow(asRead);
  return mayBeUpdated ? { app } : { app, writtenMs: asRead.writtenMs };
}
