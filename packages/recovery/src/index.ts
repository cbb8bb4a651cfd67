/**
 * Checkpoints of a running agent, and restores: when each happens, and how it is proved. It must not define a format or speak to
 * an object store by itself; both are in packages/checkpoint.
 *
 *   service.ts     the checkpoint work of one agent
 *   taking/        bases and deltas
 *   schedule/      when they are taken, tested, checked, replaced and pruned
 *   drill/         test restores
 *   restoring/     how an agent starts from a checkpoint
 *   procedures/    an operator's restore and rollback of a whole cluster
 *   store/         opening a store, which one an agent uses, and moving a fleet to others
 *   rewrite/       gives rows of a running cluster an earlier state, through their owners
 *   undo/          reads a checkpoint for that, or exports it
 *   salvage/       reads salvage files for that, and reports them at their agent
 */
export { Checkpoints } from "./checkpoints.js";
export { checkpointConfigSchema } from "./config.js";
export { removeLeftovers } from "./drill/drill-runner.js";
export { restoreIfNecessary, startCheckpoints } from "./open.js";
export { futureStampsFault } from "./future-stamps.js";
export { keepFleetMark, refuseForeignDatabase } from "./own-database.js";
export { claimantOf, PLAINTEXT } from "./claimant.js";
export { askAgents } from "./procedures/agents.js";
export { testRestorePrefix } from "./procedures/checkpoint-store.js";
export { locateFleetStore, openFleetStore, namedStore } from "./procedures/fleet-store.js";
export { type KeyOwner, refuseUnusedStore, storesOf } from "./procedures/rotation-guard.js";
export type { RestoreCluster, RestoredCluster } from "./procedures/request.js";
export { readmitRegion, restoreCluster } from "./procedures/restore-cluster.js";
export { answersRouters } from "./procedures/routers.js";
export { storeStandingOf } from "./procedures/store-standing.js";
export { GenerationWatch } from "./restoring/generation-watch.js";
export { beginFrom, prepareDataDir } from "./restoring/prepare-data-dir.js";
export { restoreAside, verifyByRestore } from "./restoring/restore-aside.js";
export { aliveIn, CheckpointService } from "./service.js";
export { factsOfCheckpoint } from "./taking/facts.js";
export { removeUntaken } from "./taking/taking.js";
export { rewriteAt } from "./rewrite/at-agent.js";
export type { Action } from "./rewrite/decide.js";
export type { Difference, Outcome, ShownRow } from "./rewrite/plan.js";
export { ABSENT_OWNERS, type RewriteOptions } from "./rewrite/rewrite.js";
export { RowFilter, type SalvageFilters } from "./salvage/filter.js";
export { countSalvage, replaySalvage } from "./salvage/replay.js";
export { SalvageFiles, salvageId } from "./salvage/salvage-files.js";
export { dismissFile, type HeldFile, heldFiles, type Source } from "./salvage/sources.js";
export { exportCheckpoint } from "./undo/export.js";
export { undoRegion } from "./undo/undo.js";
export { AgentStore } from "./store/agent-store.js";
export { CREATE_ONLY_TEST_EVERY_MS } from "./store/create-only-watch.js";
export { openSource, openStore, type Patience } from "./store/open-store.js";
export { keyUsers } from "./store/key-users.js";
export { surveyFleet } from "./store/survey.js";
export { fillNewStore, switchAgents } from "./store/move-store.js";
export { keyFileNameIn, type StoreLocation, storeLocationOf } from "./store/store-setting.js";
export { eventOfRestore, type Restored } from "./restoring/restore-event.js";
export type { RestorePlan } from "./procedures/request.js";
export { confirmByStore } from "./lost-writes/store-witness.js";
export { isAnyRunning } from "./restoring/prepare-data-dir.js";
