/**
 * This package keeps a cluster's checkpoints (backups) in an object store. A checkpoint is either a base, which is a
 * full image of the database, or a delta with the changes since an earlier checkpoint. The package defines their
 * format, their keys and the rules for keeping them. It must not depend on a running agent: the `backup` package
 * connects the two.
 *
 *   object-store.ts   the interface of a store, which file/, s3/ and memory/ implement
 *   store-failure.ts  classifies a store's errors as an outage, a rejection, a missing object or damage
 *   sealing/          signs or encrypts objects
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
export { isSharedWithGroup } from "./file/access.js";
export { FileObjectStore } from "./file/file-object-store.js";
export { shareDirectory, type ShareReport } from "./file/share-directory.js";
export { markDamaged } from "./gc/damage-marks.js";
export { prune, type PruneReport } from "./gc/prune.js";
export { isFutureDated, newestUnlessFutureDated } from "./manifest/future-dated.js";
export { readManifest, timeOf } from "./manifest/catalog.js";
export { listCheckpoints } from "./manifest/list-checkpoints.js";
export { readChain } from "./manifest/read-chain.js";
export { type Branches, type Chain, ChainSearch } from "./manifest/chain-search.js";
export type { Damaged } from "./manifest/known-damage.js";
export { damagedCheckpoint, attributeDamageTo, type Finding } from "./manifest/damage.js";
export { isDamage, isLocked, isOutage, isUnreadable, isWrongStore, isWorthWaitingFor } from "./store-failure.js";
export type { Examination, Probe } from "./doctor/examination.js";
export { type FleetStore, OTHER_STORES_MAX, untestedAccess } from "./doctor/access-verdict.js";
export { ACCESS_REQUEST_MS, probeAccess } from "./doctor/probe-access.js";
export { examineStore } from "./doctor/examine-store.js";
export { findSettings } from "./doctor/find-settings.js";
export { withManifestCache } from "./manifest/manifest-cache.js";
export { type GenerationRecord, readGeneration } from "./manifest/generation-record.js";
export {
  initialCheckpointOf,
  readLatestGenerationRecord,
  openGeneration,
  highestRecordedGeneration,
} from "./manifest/generation.js";
export {
  currentGenerationIfNewer,
  findNewerGeneration,
  highestGenerationInUse,
  type CurrentGeneration,
} from "./manifest/current-generation.js";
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
} from "./manifest/keys.js";
export { DEFAULT_LIMITS } from "./limits.js";
export { manifestHoldings } from "./manifest/holdings-text.js";
export { type CheckpointFacts, chunkKeyOf, type Manifest, parseManifest } from "./manifest/manifest.js";
export { MemoryObjectStore } from "./memory/memory-object-store.js";
export type { ObjectStore } from "./object-store.js";
export {
  type CheckpointStore,
  directoryOf,
  openCheckpointStore,
  openKeyRecords,
  openObjectStore,
} from "./open-object-store.js";
export { type Proof, readProofs, recordProof } from "./proof/proof.js";
export { RETENTION_POLICIES, type RetentionName } from "./retention/policy.js";
export type { OnProgress, Progress } from "./progress.js";
export { chainBytes, DATABASE_FILE, type FetchedDelta } from "./restoring/fetch-chain.js";
export { assertDiskSpace, COMMAND_DIR_PREFIX } from "./restoring/disk-space.js";
export {
  assertRoomToRestore,
  downloadAhead,
  finishInterruptedRestore,
  quarantineDataDir,
  restoreDataDir,
} from "./restoring/restore.js";
export { claimPeriod } from "./schedule/claim.js";
export { DEFAULT_SCHEDULE, type Due, checkpointDueAt, type ScheduleConfig } from "./schedule/due.js";
export { countMembersAhead } from "./schedule/turn.js";
export {
  KEY_FILE_NAME,
  keyFileNameOf,
  type KeyRing,
  newKeyRing,
  parseKeyRing,
  readKeyRing,
  textOfKeyRing,
  withNewKey,
} from "./sealing/key-ring.js";
export { keyCopiesIn } from "./sealing/key-copies.js";
export { isRotated, retireOldKeys, rewrapStoreKey } from "./sealing/key-rotation.js";
export { loadStoreKey } from "./sealing/store-key.js";
export { KEY_COPIES } from "./sealing/stored-key-records.js";
export {
  type IncomingMove,
  readIncomingMove,
  markMoved,
  readMoveMarker,
  hasLeft,
  movedError,
  recordIncomingMove,
  unfinishedMoveError,
} from "./moving/move-records.js";
export { type Copied, StoreCopy } from "./moving/store-copy.js";
export { hasCheckpoints, listAllCheckpoints } from "./manifest/whole-store.js";
export { packInCallingThread, unpackInCallingThread } from "./taking/chunk-codec.js";
export { takeCheckpoint } from "./taking/take.js";
export { markUnrestorable, verifyCheckpoint, type VerifyReport } from "./restoring/verify.js";
export { accessPolicy, STORE_ROLES, type StoreRole } from "./s3/access-policy.js";
export { ignoredProxyWarning } from "./s3/ignored-proxy.js";
export type { S3Credentials } from "./s3/s3-client.js";
export { DEFAULT_S3_LIMITS } from "./s3/s3-limits.js";
export { UPLOAD_MS_MAX } from "./gc/gc-timing.js";
export { type CatalogEntry, tryReadManifest } from "./manifest/branches.js";
export { hasAllWritesOf, tipsOf } from "./manifest/version-vectors.js";
export { readNewestManifests } from "./manifest/newest-checkpoints.js";
export { backUpAndRecreateRecords, type KeptRecords } from "./manifest/keep-records.js";
export { readSpare } from "./manifest/spare.js";
export { writeWaitingReason, readWaitingReason, WAITING_PERIOD_MS } from "./manifest/waiting.js";
export { hasRevocationNotice, postRevocationNotices } from "./manifest/revocation-notices.js";
export { authoritiesOf } from "./manifest/owner-records.js";
export {
  checkOwnership,
  type Claimant,
  claimStore,
  foreignStoreError,
  type OwnershipVerdict,
} from "./manifest/owner.js";
export { guardWrites } from "./guarded-object-store.js";
export { type LostWrites, noteLostWrites, readLostWrites } from "./manifest/lost-writes.js";
