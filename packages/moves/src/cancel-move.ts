/**
 * Cancels a move whose machine never arrived. If iad has recorded "leaving for fra" in its move note, it replaces that
 * with "here, from fra", as if the machine had come back.
 */
import type { NotedAt } from "./lives.js";
import type { Settling } from "./settling.js";
import { keepMachineAt } from "./steps.js";
import type { Survey } from "./survey.js";

/** `survey` is what was read from the regions, and `source` is the region with the `leaving` note. */
export function cancelMove(survey: Survey, source: NotedAt): Settling {
  const destination = source.note.region;
  const hasReadAllRegions = survey.isWhole;
  const hasReadDestination = hasReadAllRegions || survey.at(destination) !== undefined;
  if (!hasReadDestination) return { kind: "unread" }; // The machine may have arrived after all.
  // The source is passed twice: it has the note to supersede, and it is also where the machine stays.
  return keepMachineAt(survey, source, source, destination);
}
