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
export { findRunningAgents } from "./procedures/running-agents.js";
export { prepareTempDirPrefix, removeOwnTempDirs } from "./procedures/checkpoint-store.js";
export { locateFleetStore, openFleetStore, namedStore } from "./procedures/fleet-store.js";
export { type KeyOwner, assertRightStoreToRotate, storesOf } from "./procedures/rotation-guard.js";
export type { RestoreCluster, RestoredCluster } from "./procedures/request.js";
export { readmitRegion, restoreCluster } from "./procedures/restore-cluster.js";
export { isReachableFromRouter } from "./procedures/routers.js";
export { readStoreStatus } from "./procedures/store-status.js";
export type { Difference, Outcome, ShownRow } from "./rewrite/difference.js";
export { ABSENT_OWNERS, type RewriteOptions } from "./rewrite/rewrite.js";
export { RowFilter, type SalvageFilters } from "./salvage/filter.js";
export { countSalvage } from "./salvage/count.js";
export { replaySalvage } from "./salvage/replay.js";
export { dismissFile, type HeldFile, listAgentSalvageFiles, type Source } from "./salvage/sources.js";
export { exportCheckpoint } from "./undo/export.js";
export { undoRegion } from "./undo/undo.js";
export { describeHostsOnOldKeys } from "./store/key-users.js";
export type { StoreAccess } from "./store/move-request.js";
export { surveyFleet } from "./store/survey.js";
export { copyAndCommitMove, switchAgents } from "./store/move-store.js";
export type { RestorePlan } from "./procedures/request.js";
export { switchingLines } from "./procedures/switching.js";
export { needsForce } from "./procedures/agent-checks.js";
