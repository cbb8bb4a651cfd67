/**
 * `patina salvage replay` writes saved rows back into a region. It must skip the row of a machine that has since moved
 * to another region, or both regions would list the machine. The region's note about the machine reveals such a move.
 */
import type { MoveNote } from "@patina/endpoints";

/** `readRowTimeMs` looks up the timestamp of the machine's saved row. */
export function hasMovedAway(noteJson: string, thisRegion: string, readRowTimeMs: () => number | undefined): boolean {
  const { state, region: otherEnd, life: firstMoveMs = 0 } = JSON.parse(noteJson) as MoveNote;
  // The usual case is a note such as `{ state: "gone", region: "fra" }`.
  if (state === "gone") return true;

  // If the moved machine is deleted later, that note is replaced, so that a new machine can use the id. The replacement
  // is recognisable because it names this region itself as the other end of the move.
  const isIdFreed = otherEnd === thisRegion;
  if (!isIdFreed) return false;
  // The saved row belongs to the moved machine, rather than to a new one, if it was written before the move.
  const rowTimeMs = readRowTimeMs();
  return rowTimeMs !== undefined && rowTimeMs < firstMoveMs;
}
