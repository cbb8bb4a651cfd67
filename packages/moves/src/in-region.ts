/**
 * The rules by which one region handles its move notes. When a machine moves between regions, each region keeps a note
 * that tells readers (the agents that build endpoint lists) which region's row counts. In a move from iad to fra:
 *
 * - iad's note is first `leaving`, and then `gone`, with a copy of the row for readers that have not seen it in fra.
 * - fra's note is `here`, and is `open` until the move is finished.
 */
import type { MachineRow, MoveNote } from "@patina/endpoints";

/**
 * How long a finished move's note is valid. Readers need it while they hold old responses, and the old worker may keep
 * writing for a while. A later move deletes expired notes.
 */
export const MOVE_NOTES_FOR_MS = 7 * 86_400_000;
/**
 * How long responses include the copy of a moved row. For this long, readers may hold a response from the new region
 * that predates the move.
 */
export const MOVE_COPY_FOR_MS = 600_000;
/**
 * The global index lists an app's new region within this time, which is shorter than the delay before it drops the old
 * region.
 */
export const MOVE_INDEXED_AFTER_MS = 3000;

export interface StoredNote {
  readonly note: MoveNote;
  /** Empty if the note was written by an earlier release that did not know the app. */
  readonly app: string;
  /** When this state of the move began, by the clock of the agent that wrote it. */
  readonly atMs: number;
}

/** A move is unfinished from its `leaving` note until the destination's note is no longer `open`. */
export function isUnfinished({ state, open }: MoveNote): boolean {
  return state === "leaving" || open === true;
}

/** An expired note has no effect, even if it has not been deleted yet. */
export function isExpired({ note, atMs }: StoredNote, nowMs: number): boolean {
  return !isUnfinished(note) && nowMs - atMs >= MOVE_NOTES_FOR_MS;
}

/** The note as responses include it now, without the fields that have expired. */
export function visibleNote(stored: StoredNote, nowMs: number): MoveNote | undefined {
  if (isExpired(stored, nowMs)) return undefined;
  const { row, origin, ...note } = stored.note;
  const ageMs = nowMs - stored.atMs;

  // `origin` and `life` say where and when the machine's first move began. After a week, `origin` is omitted, so that
  // the original region can reuse the id for a new machine.
  const showsOrigin = origin !== undefined && nowMs - (note.life ?? 0) < MOVE_NOTES_FOR_MS;
  const withoutCopy = showsOrigin ? { ...note, origin } : note;

  const showsCopy = row !== undefined && ageMs < MOVE_COPY_FOR_MS;
  if (!showsCopy) return withoutCopy;
  // `late` tells readers that the global index has had enough time to list the app in its new region.
  const shouldBeIndexed = ageMs >= MOVE_INDEXED_AFTER_MS;
  return shouldBeIndexed ? { ...withoutCopy, row, late: true } : { ...withoutCopy, row };
}

/** When the result of `visibleNote` or `isRecentMove` may next change with time alone. */
export function noteUnchangedUntilMs({ note, atMs }: StoredNote, nowMs: number): number {
  const ends = [MOVE_INDEXED_AFTER_MS, MOVE_COPY_FOR_MS, MOVE_NOTES_FOR_MS].map((ms) => atMs + ms);
  const originOmittedAtMs = (note.life ?? 0) + MOVE_NOTES_FOR_MS;
  const upcoming = [...ends, originOmittedAtMs].filter((ms) => ms > nowMs);
  return Math.min(...upcoming);
}

/**
 * Whether the region must report the app even without a machine, to supply a copy of the row or to override another
 * region's copy.
 */
export function isRecentMove({ note, atMs }: StoredNote, nowMs: number): boolean {
  return note.open === true || nowMs - atMs < MOVE_COPY_FOR_MS;
}

/** Whether the app may not create a row with this id, because it would be mistaken for the machine that has left. */
export function blocksNewRow(stored: StoredNote, app: string, nowMs: number): boolean {
  if (stored.note.state === "here" || isExpired(stored, nowMs)) return false;
  const isAppUnknown = stored.app === "";
  return isAppUnknown || stored.app === app;
}

/** One region's row and move note for a machine id. */
export interface MachineAt {
  readonly region: string;
  readonly row: MachineRow | undefined;
  readonly note: MoveNote | undefined;
  /** The row's app, and when the row was last written. */
  readonly app?: string | undefined;
  readonly writtenMs?: number | undefined;
  /** The note's app, and when the note was written. */
  readonly noteApp?: string | undefined;
  readonly notedMs?: number | undefined;
  /** The region's clock. */
  readonly nowMs?: number | undefined;
}

/**
 * Each step of a move is planned by reading the machine's row, and is applied later. This is the row that was read, or
 * null if there was none. Without `writtenMs`, the step tolerates updates to the row in between.
 */
export type RowRead = { readonly app: string; readonly writtenMs?: number | undefined } | null;

/** Whether the region's row is still the one on which the step was planned. */
export function isAsRead(plannedRow: RowRead, { row, app, writtenMs }: MachineAt): boolean {
  if (plannedRow === null || row === undefined) return plannedRow === null && row === undefined;
  const expectedWrittenMs = plannedRow.writtenMs ?? writtenMs;
  return plannedRow.app === app && writtenMs === expectedWrittenMs;
}
