/**
 * A machine moves from iad to fra in separate transactions ("steps"), and each region records its progress in a note.
 * An interrupted move must be finished or cancelled, which is called settling. This is the result of planning that:
 * the next step, or an obstacle.
 */
import type { MoveStep, StepPlan } from "./steps.js";

export type SettlementPlan =
  | StepPlan
  /** Several regions have different machines with this id. */
  | { readonly kind: "ambiguous"; readonly regions: readonly string[] }
  /** The region has another app's machine with this id, or still needs that app's note. */
  | { readonly kind: "occupied"; readonly region: string }
  /**
   * Someone has deleted the new row in fra (`home`), while iad (`region`) still has the old row. If the operator says
   * that the machine still runs, the step `revival` makes lookups use iad's row again.
   */
  | { readonly kind: "orphaned"; readonly region: string; readonly home: string; readonly revival: MoveStep }
  /** The next step depends on a region that has not answered. */
  | { readonly kind: "unread" };
