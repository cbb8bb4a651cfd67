/**
 * What one region stores about a machine that moves between regions, and for how long. Beside the machine's row, each
 * region keeps a note, which tells readers (the agents that build endpoint lists) where the machine is. In a move from
 * iad to fra, iad's note is `leaving` and then `gone`. fra's note is `here`, and is `open` until the move is finished.
 */
import type { MachineRow, MoveNote } from "@patina/endpoints";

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
export function isAsRead(planned: RowRead, current: MachineAt): boolean {
  if (planned === null) return current.row === undefined;
  if (current.row === undefined || current.app !== planned.app) return false;
  const expectedWrittenMs = planned.writtenMs ?? current.writtenMs;
  return current.writtenMs === expectedWrittenMs;
}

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

/**
 * How long a finished move's note is valid. Readers need it while they hold old responses, and the old worker may keep
 * writing for a while. A later move deletes expired notes.
 */
export const MOVE_NOTES_FOR_MS = 7 * 86_400_000;

/** An expired note has no effect, even if it has not been deleted yet. */
export function isExpired({ note, atMs }: StoredNote, nowMs: number): boolean {
  return !isUnfinished(note) && nowMs - atMs >= MOVE_NOTES_FOR_MS;
}

/** Whether the app may not create a row with this id, because it would be mistaken for the machine that has left. */
export function blocksNewRow(stored: StoredNote, app: string, nowMs: number): boolean {
  if (stored.note.state === "here" || isExpired(stored, nowMs)) return false;
  const isAppUnknown = stored.app === "";
  return isAppUnknown || stored.app === app;
}

/**
 * The note as readers receive it now. Two of its fields expire before the note itself: the region in which the machine
 * was created (`origin`), and iad's copy of the machine's new row in fra (`row`).
 */
export function visibleNote(stored: StoredNote, nowMs: number): MoveNote | undefined {
  if (isExpired(stored, nowMs)) return undefined;
  const { row: rowCopy, origin: firstRegion, ...lastingFields } = stored.note;
  const showsFirstRegion = firstRegion !== undefined && nowMs < firstRegionExpiryMs(stored.note);
  const note = showsFirstRegion ? { ...lastingFields, origin: firstRegion } : lastingFields;
  return rowCopy === undefined ? note : withCopyWhileNeeded(note, rowCopy, nowMs - stored.atMs);
}

/** A week after a machine's first move, notes stop naming its first region, so that this region can reuse the id. */
function firstRegionExpiryMs({ life: firstMoveMs }: MoveNote): number {
  return (firstMoveMs ?? 0) + MOVE_NOTES_FOR_MS;
}

/** For this long, readers may hold a response from fra that predates the move, and need iad's copy of the row. */
export const MOVE_COPY_FOR_MS = 600_000;
/**
 * Readers learn an app's regions from the global index. Within this time of a move, the index lists fra. It keeps
 * listing iad for longer than that.
 */
export const MOVE_INDEXED_AFTER_MS = 3000;

function withCopyWhileNeeded(note: MoveNote, row: MachineRow, ageMs: number): MoveNote {
  // At first, readers may not know that they must ask fra, so they list the machine from the copy.
  if (ageMs < MOVE_INDEXED_AFTER_MS) return { ...note, row };
  // By now, the index should list fra, so the copy is needed only by readers with an old response from there. If a
  // reader has no response from fra at all, the app has left fra, and `late` tells that reader to ignore the copy.
  if (ageMs < MOVE_COPY_FOR_MS) return { ...note, row, late: true };
  return note;
}

/**
 * After a recent move, both regions must report the app even if they have no machine of it. Readers need iad's response
 * for the copy of the row, and fra's response to learn that the copy is outdated.
 */
export function isRecentMove({ note, atMs }: StoredNote, nowMs: number): boolean {
  return note.open === true || nowMs - atMs < MOVE_COPY_FOR_MS;
}

/** When the result of `visibleNote` or `isRecentMove` may next change with time alone. */
export function noteUnchangedUntilMs({ note, atMs }: StoredNote, nowMs: number): number {
  const deadlines = [MOVE_INDEXED_AFTER_MS, MOVE_COPY_FOR_MS, MOVE_NOTES_FOR_MS].map((ms) => atMs + ms);
  const upcoming = [...deadlines, firstRegionExpiryMs(note)].filter((ms) => ms > nowMs);
  return Math.min(...upcoming);
}
