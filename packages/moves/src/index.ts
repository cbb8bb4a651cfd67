/**
 * This package plans the steps that move a machine between regions, and those that finish or cancel an interrupted
 * move. No step may delete a machine's only row. The package must not do I/O: `operator` and `regional/` perform the
 * steps.
 */
export {
  isAsRead,
  isExpired,
  isRecentMove,
  isUnfinished,
  blocksNewRow,
  type StoredNote,
  type MachineAt,
  MOVE_COPY_FOR_MS,
  MOVE_INDEXED_AFTER_MS,
  MOVE_NOTES_FOR_MS,
  visibleNote,
  noteUnchangedUntilMs,
} from "./in-region.ts";
export { type MovePlan, planMove } from "./plan.ts";
export { planSettling } from "./settle.ts";
export type { MoveStep, SettlementPlan } from "./steps.ts";
