/**
 * `patina salvage replay` writes saved rows back into a region. It must skip the row of a machine that has since moved
 * to another region, or both regions would list the machine. The region's note about the machine reveals such a move.
 */
import type { MoveNote } from "@patina/endpoints";

/** `readRowTimeMs` looks up the timestamp of the machine's saved row. In the examples, this region is iad. */
export function hasMovedAway(noteJson: string, thisRegion: string, readRowTimeMs: () => number | undefined): boolean {
  const { state, region, life: firstMoveMs = 0 } = JSON.parse(noteJson) as MoveNote;
  // At 10:00, `m1` moves to fra. The note becomes `{ state: "gone", region: "fra" }`.
  if (state === "gone") return true;

  // At 11:00, `m1` is deleted, and its id is freed for a new machine. To record that, the note names iad itself.
  const isIdFreed = region === thisRegion;
  if (!isIdFreed) return false;
  // A saved row could now describe either machine. If it dates from before 10:00, it describes the one that moved.
  const rowTimeMs = readRowTimeMs();
  return rowTimeMs !== undefined && rowTimeMs < firstMoveMs;
}
