/**
 * The backup work of a running agent: when it takes checkpoints, how it tests them, and how it starts from one. The
 * format and the object store clients are in packages/checkpoint. The commands that an operator runs are in
 * packages/restore.
 *
 *   service.ts     connects the parts for one agent
 *   turns/         decides when each running agent switches to restored data
 *   taking/        writes full checkpoints (bases) and incremental ones (deltas)
 *   schedule/      decides when checkpoints are taken, tested, replaced and pruned
 *   drill/         runs test restores
 *   restoring/     starts an agent from a checkpoint
 *   lost-writes/   detects writes that the backup has and the running agents lack
 *   store/         opens the agent's object store, and follows a move to another one
 *   rewrite/       applies the row changes that an operator's undo sends to this agent
 *   salvage/       lists the rows that this agent saved before a restore replaced them
 */
export {
  advanceDeparture,
  type Departure,
  type DepartureFacts,
  hasResumed,
  havePeersLostRestore,
  isLastServer,
  isOutOfLine,
  isOwnTurn,
  type Obstacle,
  retryPauseMs,
} from "./turns/departure.js";
export { judgeHearsay } from "./turns/hearsay.js";
export {
  isOverdue,
  type PeerProgress,
  type Place,
  placeOf,
  sighted,
  type Sighting,
  type Sightings,
  stands,
  TURN_LIMITS,
} from "./turns/line.js";
export { advanceSettling, beginSettling, canCombine, type Outstanding, type Settling } from "./turns/settling.js";
export { Checkpoints } from "./checkpoints.js";
export { checkpointConfigSchema } from "./config.js";
export { removeLeftovers } from "./drill/drill-runner.js";
export { restoreIfNecessary, startCheckpoints } from "./open.js";
export { futureStampsFault } from "./future-stamps.js";
export { keepFleetIdentityRecorded, refuseForeignDatabase } from "./own-database.js";
export { ownershipEvidenceOf, PLAINTEXT } from "./claimant.js";
export { GenerationWatch } from "./restoring/generation-watch.js";
export type { PendingSwitch } from "./restoring/pending-switch.js";
export { markLeftBehind, unmarkLeftBehind } from "./restoring/left-behind-marker.js";
export { prepareDataDir } from "./restoring/prepare-data-dir.js";
export { quarantineName, rebuildDataDir } from "./restoring/rebuild-data-dir.js";
export {
  type RestoreState,
  timestampFloorOf,
  verifyByRestore,
  withRestoredState,
  withTemporaryRestore,
} from "./restoring/restore-chains.js";
export { STORE_CHECK_WITHIN_MS } from "./restoring/restore-obstacles.js";
export { isAnyRunning, remedyForLoss } from "./restoring/restore-generation.js";
export {
  isFutureTimestamp,
  revocationTimesByNode,
  type RevokedHost,
  revokedHostsIn,
  tipOf,
} from "./restoring/trust.js";
export { aliveIn, CheckpointService } from "./service.js";
export { factsOfCheckpoint } from "./taking/facts.js";
export { removeCheckpointTempFiles } from "./taking/taking.js";
export { rewriteAt } from "./rewrite/at-agent.js";
export type { Action } from "./rewrite/decide.js";
export { watchRevertedLeases } from "./salvage/leases.js";
export { SalvageFiles, salvageId } from "./salvage/salvage-files.js";
export { AgentStore } from "./store/agent-store.js";
export { CREATE_ONLY_TEST_EVERY_MS } from "./store/create-only-watch.js";
export { openSource, openStore, type Patience } from "./store/open-store.js";
export { keyFileNameIn, s3CredentialsSchema, type StoreLocation, storeLocationOf } from "./store/store-setting.js";
export { eventOfRestore, type Restored } from "./restoring/restore-event.js";
export { checkForOldDisk } from "./lost-writes/old-disk-check.js";
export { keyOfGeneration } from "./restoring/restore-event.js";
export {
  ACTIONS,
  type Bounds,
  decideRowRewrite,
  endOfMs,
  type LeftBecause,
  type Present,
  type Rules,
} from "./rewrite/decide.js";
export { S3_LIMITS } from "./store/open-store.js";
export { oldestKeptGeneration } from "./salvage/leases.js";
export { isOutage } from "@patina/checkpoint";
export { salvageRowsOfKeyRepair } from "./salvage/repaired-keys.js";
