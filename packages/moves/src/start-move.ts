/**
 * Plans the first two steps of a machine's move from iad to fra. First iad writes the note "leaving for fra". Then fra
 * creates the machine's row, with the note "here, from iad". Both notes get the same number, above all earlier ones.
 *
 * `from` and `to` are the row and the note that each region has for the machine's id, and `survey` has those of all
 * regions. A region has room for only one row and one note per id. It is therefore `occupied` if a row is in the way,
 * or if its note is reserved, which means that another app's machine with this id still needs it.
 */
import type { MachineAt } from "./in-region.js";
import { hasUnexpiredNotedRow, isNoted, type NotedAt } from "./lives.js";
import { firstNote, followingNote, step, stepAt, type Stepping } from "./steps.js";
import type { Survey } from "./survey.js";

type StepOrObstacle = Stepping | { readonly kind: "occupied"; readonly region: string };

export function planLeaving(survey: Survey, from: MachineAt, to: MachineAt): StepOrObstacle {
  if (to.row !== undefined) return { kind: "occupied", region: to.region };
  const reserved = [from, to].find((place) => survey.isReserved(place, from.app));
  if (reserved !== undefined) return { kind: "occupied", region: reserved.region };
  // Notes identify a machine by the time of its first move (`life`), so a further move has to inherit that time.
  const hasMovedRecently = isNoted(from) && hasUnexpiredNotedRow(from);
  const note =
    hasMovedRecently && from.note.life !== undefined
      ? followingNote(from, survey.nextNumber, "leaving", to.region)
      : firstNote(from, survey.nextNumber, "leaving", to.region);
  return step({ ...stepAt(from, from.app, { toleratesUpdates: true }), kind: "leave", note });
}

/** The destination's note stays `open`, or unfinished, until the source has deleted the old row. */
export function planArrival(survey: Survey, from: NotedAt, to: MachineAt): StepOrObstacle {
  if (to.row !== undefined || survey.isReserved(to, from.app)) return { kind: "occupied", region: to.region };
  const note = { ...followingNote(from, from.note.number, "here", from.region), open: true } as const;
  return step({ ...stepAt(to, from.app), kind: "arrive", row: from.row ?? {}, note });
}
