/**
 * Plans the cancellation of a machine's move between regions. A move from iad to fra begins when iad writes a note
 * beside the machine's row: "move 3: leaving for fra". If the machine never arrives, iad cancels the move with a newer
 * note, "move 4: here, from fra", as if the machine had come back.
 */
import type { PlaceWithNote } from "./lives.js";
import type { SettlementPlan } from "./settling.js";
import { planKeepingMachineAt } from "./steps.js";
import type { Survey } from "./survey.js";

/**
 * Returns the transaction for iad to run, or `unread` if fra has not responded. `survey` has the row and the note of
 * each region that responded, and `source` is iad's entry.
 */
export function cancelMove(survey: Survey, source: PlaceWithNote): SettlementPlan {
  const destination = source.note.region;
  const hasReadAllRegions = survey.isWhole;
  const hasReadDestination = hasReadAllRegions || survey.at(destination) !== undefined;
  if (!hasReadDestination) return { kind: "unread" }; // The machine may have arrived after all.
  // The source is passed twice: it has the note to supersede, and it is also where the machine stays.
  return planKeepingMachineAt(survey, source, source, destination);
}
