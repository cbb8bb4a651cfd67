/**
 * Finds out when machines' rows were recreated. If a restore loses the row of a machine that has moved between regions,
 * the row is recreated from an old copy in the move's record (its note). It then has old values but a new timestamp.
 * `patina salvage replay` normally spares newer rows, and needs these times to know that it may overwrite this one.
 */
import type { MoveNote } from "@patina/endpoints";

/** A note's `copied` says when the recreation began. The row's write follows within this time. */
const COPIED_WITHIN_MS = 30_000;

/** For each machine whose row was recreated, the latest time at which that can have happened. */
export function recreationTimes(
  noteById: ReadonlyMap<string, string>,
  noteTimeById: ReadonlyMap<string, number>,
): Map<string, number> {
  const times = new Map<string, number>();
  for (const [id, text] of noteById) {
    const { copied: beganMs } = JSON.parse(text) as MoveNote;
    if (beganMs === undefined) continue; // The row was never recreated.
    const writeDeadlineMs = beganMs + COPIED_WITHIN_MS;
    // The note is updated once more after the row is written, so the row cannot be newer than the note either.
    const noteUpdatedMs = noteTimeById.get(id) ?? 0;
    times.set(id, Math.min(noteUpdatedMs, writeDeadlineMs));
  }
  return times;
}
