/**
 * After the machine `m1` has moved from iad to fra, iad may give the id `m1` to a new machine. The id alone therefore
 * does not identify a machine. Both regions of a move record it in a note, and every note about a machine repeats when
 * it first moved (the field `life`) and from where (`origin`). This file tells machines apart by those two facts.
 * Notes of earlier releases lack both.
 */
import { areAboutSameMachine, type MoveNote, regionOfCreation, type RegionNote } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";

export function namesFirstMove(note: MoveNote): boolean {
  return note.life !== undefined;
}

export function isSameFirstMove(a: MoveNote, b: MoveNote): boolean {
  return areAboutSameMachine(a, b) && a.origin === b.origin;
}

/** Matches iad's "move 2, gone to fra" with fra's "move 2, here from iad", even if they name no first move. */
export function areEndsOfOneMove(a: RegionNote, b: RegionNote): boolean {
  // `a.region` stores the note, and `a.note.region` is the other end of the move.
  const pointAtEachOther = a.note.region === b.region && b.note.region === a.region;
  return a.note.number === b.note.number && pointAtEachOther;
}

/**
 * Suppose that a note says that `m1` first moved out of iad at 10:00, and iad now has a row `m1`. If that row was
 * written at 09:00, it is the original, which a restore has brought back. If at 11:00, it is another machine.
 */
export function isRowFromBeforeFirstMove(withRow: MachineAt, withNote: MachineAt & RegionNote): boolean {
  const isInFirstRegion = regionOfCreation(withNote) === withRow.region;
  // For a note of an earlier release, the time at which it was written is used instead.
  const firstMoveMs = withNote.note.life ?? withNote.notedMs ?? Infinity;
  const rowWrittenMs = withRow.writtenMs ?? 0;
  return isInFirstRegion && rowWrittenMs <= firstMoveMs;
}
