/**
 * Tells `patina salvage replay` whether a saved row belongs to a machine that has since moved to another region.
 * Writing such a row back would make both regions list the machine. The answer comes from the JSON note that a region
 * keeps about each machine's move.
 */
import type { MoveNote } from "@patina/endpoints";

/** Returns true if the saved row must be skipped. `readRowTimeMs` returns the time at which that row was written. */
export function hasMovedAway(noteJson: string, thisRegion: string, readRowTimeMs: () => number | undefined): boolean {
  const { state, region: regionInNote, life: firstMoveMs = 0 } = JSON.parse(noteJson) as MoveNote;
  // Say that this region is iad, and `m1` moves to fra at 10:00. The note is then `{ state: "gone", region: "fra" }`.
  if (state === "gone") return true;

  // If fra later deletes `m1`, the id is free for a new machine. iad marks this with a note that names iad itself. The
  // mark is unambiguous, because every other note names the region at the other end of the move.
  const wasMovedAndThenDeleted = regionInNote === thisRegion;
  if (!wasMovedAndThenDeleted) return false;
  // A row written before 10:00 belongs to the `m1` that moved away. A later row belongs to a new `m1`, and is replayed.
  const rowTimeMs = readRowTimeMs();
  return rowTimeMs !== undefined && rowTimeMs < firstMoveMs;
}
