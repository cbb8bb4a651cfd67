/**
 * Plans how to repeat an arrival that a region has lost, through a restore or with the disk of the only agent that had
 * it. For example, a machine moves from iad to fra, and fra is then restored to an earlier time. Neither region has the
 * row now. But iad's move note still says `gone` to fra, and has a copy of the row, from which fra gets it back.
 *
 * An `arrive` step writes the destination's row and note, and a `stay` step writes only the note.
 */
import type { MachineAt } from "./in-region.js";
import { appOfNote, hasExpired, isRowOf, isSameApp, type NotedAt, hasUnfinishedNoteAbout } from "./lives.js";
import type { Settling } from "./settling.js";
import { followingNote, stepAt, step } from "./steps.js";
import type { Survey } from "./survey.js";

/** `source` is the region whose `gone` note is the machine's latest. Returns undefined if there is nothing to do. */
export function recoverArrival(survey: Survey, source: NotedAt): Settling | undefined {
  const { number, region, row: copy } = source.note;
  const destination = survey.at(region);
  if (destination === undefined || !survey.isArrivalLost(source)) return undefined;
  if (hasExpired(source) && !hasUnfinishedNoteAbout(destination, source)) return undefined;

  const app = appOfNote(source);
  const note = { ...followingNote(source, number, "here", source.region), open: true } as const;
  const restoreNoteOnly = step({ ...stepAt(destination, app), kind: "stay", note });
  if (mayWriteRow(destination, source)) {
    if (copy === undefined || hasExpired(source)) return restoreNoteOnly;
    const copiedAtMs = destination.nowMs ?? 0;
    return step({ ...stepAt(destination, app), kind: "arrive", row: copy, note: { ...note, copied: copiedAtMs } });
  }
  // The machine's worker has written the row again, which is newer than the copy.
  if (isSameApp(destination.app, app)) return restoreNoteOnly;
  // Another app now uses the id, which is a conflict only if there is a copy to restore.
  return copy === undefined ? undefined : { kind: "occupied", region };
}

/** Whether the destination has no row, or only an outdated one. */
function mayWriteRow(destination: MachineAt, source: NotedAt): boolean {
  if (destination.row === undefined || isRowOf(destination, source)) return true;
  // The region had no row when the machine arrived, so one from before then has returned with the restore.
  const predatesMove = (destination.writtenMs ?? Infinity) < (source.notedMs ?? 0);
  return predatesMove && isSameApp(destination.app, appOfNote(source));
}
