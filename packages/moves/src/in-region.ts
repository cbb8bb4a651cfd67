/**
 * Defines what one region stores about a machine that moves between regions, and when each part expires.
 *
 * Beside the machine's row, each region keeps a note, which tells readers (the agents that build endpoint lists) where
 * the machine is. In a move from iad to fra, iad's note says `leaving` and then `gone`. fra's note says `here`, and has
 * the flag `open` until the move is finished.
 *
 * A reader may learn that the machine has left iad before it learns of the row in fra. To bridge that gap, iad's `gone`
 * note carries a copy of fra's row. Readers get the copy for ten minutes, and the rest of the note for a week.
 */
import type { MachineRow, MoveNote } from "@patina/endpoints";

/** A "place": one region's row and move note for a machine id. */
export interface MachineAt {
  readonly region: string;
  readonly row: MachineRow | undefined;
  readonly note: MoveNote | undefined;
  /** The app to which the row belongs. */
  readonly app?: string | undefined;
  /** When the row was last written. */
  readonly writtenMs?: number | undefined;
  /** The app whose machine the note describes. */
  readonly noteApp?: string | undefined;
  /** When the note was written. */
  readonly notedMs?: number | undefined;
  /** The current time by the region's clock. */
  readonly nowMs?: number | undefined;
}

/**
 * The row on which a step of a move was planned, or null if the region had no row. If `writtenMs` is omitted, the step
 * stays valid even if the row is updated before the step runs.
 */
export type RowRead = { readonly app: string; readonly writtenMs?: number | undefined } | null;

/** Whether the region's current row still matches the row on which the step was planned. */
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
 * How long a finished move's note is valid. Readers need the note while they hold responses from before the move. The
 * note also guards against the old worker, which may keep writing the row for a while.
 */
export const MOVE_NOTES_FOR_MS = 7 * 86_400_000;

/** Whether the note has expired. An expired note has no effect, and a later move deletes it. */
export function isExpired({ note, atMs }: StoredNote, nowMs: number): boolean {
  return !isUnfinished(note) && nowMs - atMs >= MOVE_NOTES_FOR_MS;
}

/** Whether the note forbids `app` to create a row with this id. Such a row would look like the machine that left. */
export function blocksNewRow(stored: StoredNote, app: string, nowMs: number): boolean {
  if (stored.note.state === "here" || isExpired(stored, nowMs)) return false;
  const isAppUnknown = stored.app === "";
  return isAppUnknown || stored.app === app;
}

/**
 * Returns the note as readers receive it now, or undefined if it has expired. Two fields have their own expiry:
 *
 * - `origin` is the machine's first region, where the machine was created. It expires a week after the first move.
 * - `row` is a copy of fra's new row, which iad keeps in its `gone` note. It expires after ten minutes.
 */
export function visibleNote(stored: StoredNote, nowMs: number): MoveNote | undefined {
  if (isExpired(stored, nowMs)) return undefined;
  const { row, origin, ...lastingFields } = stored.note;
  const showsFirstRegion = origin !== undefined && nowMs < firstRegionExpiryMs(stored.note);
  const note = showsFirstRegion ? { ...lastingFields, origin } : lastingFields;
  return row === undefined ? note : withCopyWhileNeeded(note, row, nowMs - stored.atMs);
}

/** A week after a machine's first move, notes stop naming its first region, so that this region can reuse the id. */
function firstRegionExpiryMs({ life }: MoveNote): number {
  return (life ?? 0) + MOVE_NOTES_FOR_MS;
}

/** How long readers receive iad's copy of the row. */
export const MOVE_COPY_FOR_MS = 600_000;
/**
 * How long the global index may take to list fra among the app's regions. Readers ask only the listed regions. iad
 * stays listed for longer than this time, so readers can get the copy meanwhile.
 */
export const MOVE_INDEXED_AFTER_MS = 3000;

function withCopyWhileNeeded(note: MoveNote, row: MachineRow, ageMs: number): MoveNote {
  // The index may not list fra yet. Readers then do not ask fra, and must use the copy.
  if (ageMs < MOVE_INDEXED_AFTER_MS) return { ...note, row };
  // The index has had time to list fra. If the index does not list fra now, the app has stopped running in fra. `late`
  // therefore tells readers to use the copy only if they have a response from fra that predates the move.
  if (ageMs < MOVE_COPY_FOR_MS) return { ...note, row, late: true };
  return note;
}

/**
 * Whether the note is open or less than ten minutes old. During that time, a region must report the app even without a
 * machine of the app: iad's response carries the copy, and fra's response tells readers when the copy is outdated.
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
