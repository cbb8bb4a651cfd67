/**
 * `patina salvage replay` writes saved rows back into a region. It must skip the row of a machine that has since moved
 * to another region, or both regions would list the machine. The region's note about the machine reveals such a move.
 */
import type { MoveNote } from "@patina/endpoints";

/** `readRowTimeMs` looks up the timestamp of the machine's saved row. */
export function hasMovedAway(noteJson: string, thisRegion: string, readRowTimeMs: () => number | undefined): boolean {
  const { state, region: regionInNote, life: firstMoveMs = 0 } = JSON.parse(noteJson) as MoveNote;
  // After a move from iad (this region) to fra, the note is `{ state: "gone", region: "fra" }`.
  if (state === "gone") return true;

  // If the machine is then deleted in fra, a new machine may use its id. To show that, the note is rewritten with
  // `region: "iad"`. No real move has such a note, because a region never moves a machine to itself.
  const wasMovedAndThenDeleted = regionInNote === thisRegion;
  if (!wasMovedAndThenDeleted) return false;
  // A saved row from before the move belongs to the moved machine. A later row belongs to a new machine with its id.
  const rowTimeMs = readRowTimeMs();
  return rowTimeMs !== undefined && rowTimeMs < firstMoveMs;
}
