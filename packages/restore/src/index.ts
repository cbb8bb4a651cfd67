/**
 * The recovery procedures that run on an operator's workstation. No agent loads this package; the agent's own backup
 * work is in packages/backup.
 *
 *   procedures/    restores a whole cluster, or rolls a restore back
 *   undo/          reads an earlier state from a checkpoint, to revert rows or to export them
 *   salvage/       reads the rows that agents saved before a restore
 *   rewrite/       writes such rows to a running cluster, through the workers that own them
 *   store/         moves a fleet to another object store
 *   with-backup/, proof/   tests of both packages together
 */
export { findRunningAgents } from "./procedures/running-agents.ts";
export { prepareTempDirPrefix, removeOwnTempDirs } from "./procedures/checkpoint-store.ts";
export { locateFleetStore, openFleetStore, namedStore } from "./procedures/fleet-store.ts";
export { type KeyOwner, assertRightStoreToRotate, storesOf } from "./procedures/rotation-guard.ts";
export type { RestoreCluster, RestoredCluster } from "./procedures/request.ts";
export { readmitRegion, restoreCluster, withSwitchedAgents } from "./procedures/restore-cluster.ts";
export { isReachableFromRouter } from "./procedures/routers.ts";
export { readStoreStatus } from "./procedures/store-status.ts";
export type { Difference, Outcome, ShownRow } from "./rewrite/difference.ts";
export { ABSENT_OWNERS, type RewriteOptions } from "./rewrite/rewrite.ts";
export { RowFilter, type SalvageFilters } from "./salvage/filter.ts";
export { countSalvage } from "./salvage/count.ts";
export { replaySalvage } from "./salvage/replay.ts";
export { dismissFile, type HeldFile, listAgentSalvageFiles, type Source } from "./salvage/sources.ts";
export { exportCheckpoint } from "./undo/export.ts";
export { undoRegion } from "./undo/undo.ts";
export { describeHostsOnOldKeys } from "./store/key-users.ts";
export type { StoreAccess } from "./store/move-request.ts";
export { surveyFleet } from "./store/survey.ts";
export { copyAndCommitMove, switchAgents } from "./store/move-store.ts";
export type { RestorePlan } from "./procedures/request.ts";
export { switchingLines } from "./procedures/switching.ts";
export { needsForce } from "./procedures/agent-checks.ts";
