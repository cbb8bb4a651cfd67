/**
 * The backup work of a running agent: when it takes checkpoints, how it tests them, and how it starts from one. The
 * format and the object store clients are in packages/checkpoint. The commands that an operator runs are in
 * packages/restore.
 *
 *   service.ts     connects the parts for one agent
 *   taking/        writes full checkpoints (bases) and incremental ones (deltas)
 *   schedule/      decides when checkpoints are taken, tested, replaced and pruned
 *   drill/         runs test restores
 *   restoring/     replaces an agent's data with a checkpoint
 *   lost-writes/   detects writes that the backup has and the running agents lack
 *   store/         opens the agent's object store, and follows a move to another one
 *   rewrite/       applies the row changes that an operator's undo sends to this agent
 *   salvage/       lists the rows that this agent saved when a restore replaced them
 */
export { Checkpoints } from "./checkpoints.ts";
export { checkpointConfigSchema } from "./config.ts";
export { removeLeftovers } from "./drill/drill-runner.ts";
export { restoreIfNecessary, startCheckpoints } from "./open.ts";
export { futureStampsFault } from "./future-stamps.ts";
export { keepFleetIdentityRecorded, refuseForeignDatabase } from "./own-database.ts";
export { ownershipEvidenceOf, PLAINTEXT } from "./claimant.ts";
export { GenerationWatch } from "./restoring/generation-watch.ts";
export { markLeftBehind, unmarkLeftBehind } from "./restoring/left-behind-marker.ts";
export { prepareDataDir } from "./restoring/prepare-data-dir.ts";
export { rebuildDataDir } from "./restoring/rebuild-data-dir.ts";
export { assertDataDirReplaceable } from "./restoring/replaceable.ts";
export { type Adopted, adoptStage, quarantineName, type Stage } from "./restoring/stage.ts";
export type { Say } from "./restoring/start-options.ts";
export {
  type RestoreState,
  timestampFloorOf,
  verifyByRestore,
  withRestoredState,
  withTemporaryRestore,
} from "./restoring/restore-chains.ts";
export { STORE_CHECK_WITHIN_MS } from "./restoring/restore-obstacles.ts";
export {
  isAnyRunning,
  type PlannedRestore,
  remedyForLoss,
  stageGeneration,
  stagePlannedRestore,
} from "./restoring/restore-generation.ts";
export {
  isFutureTimestamp,
  revocationTimesByNode,
  type RevokedHost,
  revokedHostsIn,
  tipOf,
} from "./restoring/trust.ts";
export { aliveIn, CheckpointService } from "./service.ts";
export { factsOfCheckpoint } from "./taking/facts.ts";
export { removeCheckpointTempFiles } from "./taking/taking.ts";
export { rewriteAt } from "./rewrite/at-agent.ts";
export type { Action } from "./rewrite/decide.ts";
export { watchRevertedLeases } from "./salvage/leases.ts";
export { RowSaver } from "./restoring/row-saver.ts";
export { SalvageFiles, salvageId } from "./salvage/salvage-files.ts";
export { AgentStore } from "./store/agent-store.ts";
export { CREATE_ONLY_TEST_EVERY_MS } from "./store/create-only-watch.ts";
export { openSource, openStore, type Patience } from "./store/open-store.ts";
export { keyFileNameIn, s3CredentialsSchema, type StoreLocation, storeLocationOf } from "./store/store-setting.ts";
export { eventOfRestore, type Restored } from "./restoring/restore-event.ts";
export { checkForOldDisk } from "./lost-writes/old-disk-check.ts";
export { keyOfGeneration } from "./restoring/restore-event.ts";
export {
  ACTIONS,
  type Bounds,
  decideRowRewrite,
  endOfMs,
  type LeftBecause,
  type Present,
  type Rules,
} from "./rewrite/decide.ts";
export { S3_LIMITS } from "./store/open-store.ts";
export { oldestKeptGeneration } from "./salvage/leases.ts";
export { salvageRowsOfKeyRepair } from "./salvage/repaired-keys.ts";
