/**
 * Decides the steps that move a machine between regions, and how an interrupted move is settled. It must not do I/O, and no step
 * may delete a machine's only row. `operator` and `regional/` perform the steps.
 */
export {
  isAsRead,
  isExpired,
  isNews,
  isUnfinished,
  keepsOut,
  type KeptNote,
  type MachineAt,
  MOVE_COPY_FOR_MS,
  MOVE_INDEXED_AFTER_MS,
  MOVE_NOTES_FOR_MS,
  toldNote,
  toldUntilMs,
} from "./in-region.js";
export { type MovePlan, planMove } from "./plan.js";
export { planSettling, type Settling } from "./settle.js";
export type { MoveStep } from "./survey.js";
