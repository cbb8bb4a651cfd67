/**
 * Finds the rows that look newer than they are, so that `patina salvage replay` may overwrite them with saved rows.
 *
 * Say that a machine moves to this region at 09:00, and its row is updated at 10:00. A restore then loses the row. At
 * 11:00, Patina recreates the row from a copy made during the move, so it has the values of 09:00 but is dated 11:00. A
 * replay normally keeps the newer row, but here the saved row of 10:00 must win.
 */
import type { MoveNote } from "@patina/endpoints";

/** The longest time from the start of a recreation until the row is written. */
const COPIED_WITHIN_MS = 30_000;

/**
 * Returns the latest timestamp that each recreated row can have, by machine id. `noteById` has the region's JSON note
 * about each machine's move, and `noteTimeById` has the time of each note's last update.
 */
export function recreationTimes(
  noteById: ReadonlyMap<string, string>,
  noteTimeById: ReadonlyMap<string, number>,
): Map<string, number> {
  const times = new Map<string, number>();
  for (const [id, text] of noteById) {
    const { copied: beganMs } = JSON.parse(text) as MoveNote;
    if (beganMs === undefined) continue; // The row was never recreated.
    const writeDeadlineMs = beganMs + COPIED_WITHIN_MS;
    // A recreation first writes the row, and then updates the note. The note's time is therefore a second upper limit.
    const noteUpdatedMs = noteTimeById.get(id) ?? 0;
    times.set(id, Math.min(noteUpdatedMs, writeDeadlineMs));
  }
  return times;
}
