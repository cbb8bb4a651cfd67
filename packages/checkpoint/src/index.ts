/**
 * This package keeps a cluster's checkpoints (backups) in an object store. A checkpoint is either a base, which is a
 * full image of the database, or a delta with the changes since an earlier checkpoint. The package defines their
 * format, their keys and the rules for keeping them. It must not depend on a running agent: the `backup` package
 * connects the two.
 *
 *   object-store.ts   the interface of a store, which file/, s3/ and memory/ implement
 *   store-failure.ts  classifies a store's errors as an outage, a rejection, a missing object or damage
 *   sealing/          signs or encrypts objects
 *   layout/           tells a shared store from a store for each cluster
 *   doctor/           tests whether a store is suitable
 *   manifest/         the content of a store: manifests, chains, generations, and their keys
 *   schedule/         decides when a checkpoint is due, and which member takes it
 *   taking/           uploads a checkpoint
 *   restoring/        downloads, restores and verifies a checkpoint
 *   retention/        decides which checkpoints are kept
 *   gc/               deletes the other checkpoints, in two phases
 *   proof/            records successful test restores
 *   moving/           copies checkpoints to another store, and marks the old store as moved
 */
export { isSharedWithGroup } from "./file/access.ts";
export { FileObjectStore } from "./file/file-object-store.ts";
export { shareDirectory, type ShareReport } from "./file/share-directory.ts";
export { clusterStoreUrl, enclosingUrl, splitStorePath } from "./layout/by-cluster.ts";
export {
  assertNoBackupBeside,
  findClusterStores,
  findLayout,
  type Layout,
  outOfReachError,
} from "./layout/find-layout.ts";
export { markDamaged } from "./gc/damage-marks.ts";
export { prune, type PruneReport } from "./gc/prune.ts";
export { isFutureDated, newestUnlessFutureDated } from "./manifest/future-dated.ts";
export { readManifest, timeOf } from "./manifest/catalog.ts";
export { listCheckpoints } from "./manifest/list-checkpoints.ts";
export { readChain } from "./manifest/read-chain.ts";
export { type Branches, type Chain, ChainSearch } from "./manifest/chain-search.ts";
export type { Damaged } from "./manifest/known-damage.ts";
export { damagedCheckpoint, attributeDamageTo, type Finding } from "./manifest/damage.ts";
export { isDamage, isLocked, isOutage, isUnreadable, isWrongStore, isWorthWaitingFor } from "./store-failure.ts";
export type { Examination, Probe } from "./doctor/examination.ts";
export { type FleetStore, OTHER_STORES_MAX, untestedAccess } from "./doctor/access-verdict.ts";
export { ACCESS_REQUEST_MS, probeAccess } from "./doctor/probe-access.ts";
export { examineStore } from "./doctor/examine-store.ts";
export { findSettings } from "./doctor/find-settings.ts";
export { withManifestCache } from "./manifest/manifest-cache.ts";
export { type GenerationRecord, readGeneration, shortOrigin } from "./manifest/generation-record.ts";
export {
  initialCheckpointOf,
  readLatestGenerationRecord,
  openGeneration,
  highestRecordedGeneration,
} from "./manifest/generation.ts";
export {
  currentGenerationIfNewer,
  findNewerGeneration,
  highestGenerationInUse,
  type CurrentGeneration,
} from "./manifest/current-generation.ts";
export {
  clusterOfKey,
  finishedKey,
  generationKey,
  generationOfKey,
  type Level,
  LEVELS,
  manifestIdOf,
  manifestKey,
  INITIAL_CHECKPOINT_GENERATION,
  partsOfId,
  probeKey,
  type Work,
} from "./manifest/keys.ts";
export { DEFAULT_LIMITS } from "./limits.ts";
export { manifestHoldings } from "./manifest/holdings-text.ts";
export { type CheckpointFacts, chunkKeyOf, type Manifest, parseManifest } from "./manifest/manifest.ts";
export { MemoryObjectStore } from "./memory/memory-object-store.ts";
export type { ObjectStore } from "./object-store.ts";
export {
  type CheckpointStore,
  directoryOf,
  openCheckpointStore,
  openKeyRecords,
  openObjectStore,
} from "./open-object-store.ts";
export { type Proof, readProofs, recordProof } from "./proof/proof.ts";
export { RETENTION_POLICIES, type RetentionName } from "./retention/policy.ts";
export type { OnProgress, Progress } from "./progress.ts";
export { chainBytes, DATABASE_FILE, type FetchedDelta } from "./restoring/fetch-chain.ts";
export { assertDiskSpace, COMMAND_DIR_PREFIX } from "./restoring/disk-space.ts";
export {
  discardStages,
  finishInterruptedRestore,
  publishStage,
  restoreDataDir,
  stageDataDir,
  stageEmptyDataDir,
  withdrawStage,
} from "./restoring/restore.ts";
export { claimPeriod } from "./schedule/claim.ts";
export { DEFAULT_SCHEDULE, type Due, checkpointDueAt, type ScheduleConfig } from "./schedule/due.ts";
export { countMembersAhead } from "./schedule/turn.ts";
export {
  KEY_FILE_NAME,
  keyFileNameOf,
  type KeyRing,
  newKeyRing,
  parseKeyRing,
  readKeyRing,
  textOfKeyRing,
  withNewKey,
} from "./sealing/key-ring.ts";
export { keyCopiesIn } from "./sealing/key-copies.ts";
export { isRotated, retireOldKeys, rewrapStoreKey } from "./sealing/key-rotation.ts";
export { loadStoreKey } from "./sealing/store-key.ts";
export { KEY_COPIES } from "./sealing/stored-key-records.ts";
export {
  type IncomingMove,
  readIncomingMove,
  markMoved,
  readMoveMarker,
  hasLeft,
  movedError,
  recordIncomingMove,
  unfinishedMoveError,
} from "./moving/move-records.ts";
export { type Copied, StoreCopy } from "./moving/store-copy.ts";
export { hasCheckpoints, listAllCheckpoints } from "./manifest/whole-store.ts";
export { packInCallingThread, unpackInCallingThread } from "./taking/chunk-codec.ts";
export { takeCheckpoint } from "./taking/take.ts";
export { markUnrestorable, verifyCheckpoint, type VerifyReport } from "./restoring/verify.ts";
export { accessPolicy, STORE_ROLES, type StoreRole } from "./s3/access-policy.ts";
export { ignoredProxyWarning } from "./s3/ignored-proxy.ts";
export type { S3Credentials } from "./s3/s3-client.ts";
export { DEFAULT_S3_LIMITS } from "./s3/s3-limits.ts";
export { UPLOAD_MS_MAX } from "./gc/gc-timing.ts";
export { type CatalogEntry, tryReadManifest } from "./manifest/branches.ts";
export { hasAllWritesOf, tipsOf } from "./manifest/version-vectors.ts";
export { readNewestManifests } from "./manifest/newest-checkpoints.ts";
export { backUpAndRecreateRecords, type KeptRecords } from "./manifest/keep-records.ts";
export { readSpare } from "./manifest/spare.ts";
export { writeWaitingReason, readWaitingReason, WAITING_PERIOD_MS } from "./manifest/waiting.ts";
export { hasRevocationNotice, postRevocationNotices } from "./manifest/revocation-notices.ts";
export { authoritiesOf } from "./manifest/owner-records.ts";
export {
  checkOwnership,
  type Claimant,
  claimStore,
  foreignStoreError,
  type OwnershipVerdict,
} from "./manifest/owner.ts";
export { guardWrites } from "./guarded-object-store.ts";
export { type LostWrites, noteLostWrites, readLostWrites } from "./manifest/lost-writes.ts";
