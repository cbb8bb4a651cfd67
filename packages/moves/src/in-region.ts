/** What a region does with its notes of moves: for how long it tells them, whom they keep out, and which steps it takes. */
import type { MachineRow, MoveNote } from "@patina/endpoints";

/** Readers need a note only while they have old answers, and an old worker may write for a while. A later move then deletes it. */
export const MOVE_NOTES_FOR_MS = 7 * 86_400_000;
/** Readers may have an answer of the new region from before the move for this long. */
export const MOVE_COPY_FOR_MS = 600_000;
/** The index lists an app's new region within this time. It is shorter than the hold-down of a removed app. */
export const MOVE_INDEXED_AFTER_MS = 3000;

export interface KeptNote {
  readonly note: MoveNote;
  /** Empty if an agent of an earlier release could not tell. */
  readonly app: string;
  /** When this state of the move began, by the clock of the agent that wrote it. */
  readonly atMs: number;
}

export function isUnfinished({ state, open }: MoveNote): boolean {
  return state === "leaving" || open === true;
}

/** Such a note binds nobody, whether or not it is deleted yet. */
export function isExpired({ note, atMs }: KeptNote, nowMs: number): boolean {
  return !isUnfinished(note) && nowMs - atMs >= MOVE_NOTES_FOR_MS;
}

/** The note as readers get it. */
export function toldNote(kept: KeptNote, nowMs: number): MoveNote | undefined {
  if (isExpired(kept, nowMs)) return undefined;
  const { row, origin, ...note } = kept.note;
  const ageMs = nowMs - kept.atMs;
  const late = ageMs >= MOVE_INDEXED_AFTER_MS ? ({ late: true } as const) : {};
  // After that time, the origin may give the id to a new machine.
  const isYoung = origin !== undefined && nowMs - (note.life ?? 0) < MOVE_NOTES_FOR_MS;
  return {
    ...note,
    ...(isYoung && { origin }),
    ...(row !== undefined && ageMs < MOVE_COPY_FOR_MS && { row, ...late }),
  };
}

/** When `toldNote` or `isNews` may next change by time alone. */
export function toldUntilMs({ note, atMs }: KeptNote, nowMs: number): number {
  const ends = [MOVE_INDEXED_AFTER_MS, MOVE_COPY_FOR_MS, MOVE_NOTES_FOR_MS].map((ms) => atMs + ms);
  return Math.min(...[...ends, (note.life ?? 0) + MOVE_NOTES_FOR_MS].filter((ms) => ms > nowMs));
}

/** Whether the region answers for the app even without a machine: to hand out a copy, or to overrule one. */
export function isNews({ note, atMs }: KeptNote, nowMs: number): boolean {
  return note.open === true || nowMs - atMs < MOVE_COPY_FOR_MS;
}

/** Whether the app may not create a row of this id: it would be taken for the machine that has left. */
export function keepsOut(kept: KeptNote, app: string, nowMs: number): boolean {
  return kept.note.state !== "here" && !isExpired(kept, nowMs) && (kept.app === "" || kept.app === app);
}

/** What a region has of an id. */
export interface MachineAt {
  readonly region: string;
  readonly row: MachineRow | undefined;
  readonly note: MoveNote | undefined;
  /** Of the row. */
  readonly app?: string | undefined;
  readonly writtenMs?: number | undefined;
  readonly noteApp?: string | undefined;
  readonly notedMs?: number | undefined;
  /** The region's clock. */
  readonly nowMs?: number | undefined;
}

/** The row that a step was decided on; null if there was none. Without a time, the row may have been updated since. */
export type RowRead = { readonly app: string; readonly writtenMs?: number | undefined } | null;

export function isAsRead(read: RowRead, { row, app, writtenMs }: MachineAt): boolean {
  if (read === null || row === undefined) return read === null && row === undefined;
  return read.app === app && (read.writtenMs ?? writtenMs) === writtenMs;
}
